// What beginning and ending a region costs whoever does it, with a number of others open.
//
//   bench_regions here|told OPEN TIMES
//
// `here`: the program meters itself; `told`: `parajoule measure` meters it, and each end is a line
// in a file. Prints one line of JSON: microseconds of a begin and of an end, the median, the
// longest of 99 in 100 and the longest of all. Every region must have its energy, or its two lines.

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"
#include "metering/regions/program.h"
#include "metering/testing/made_up_tree.h"

namespace {

using namespace parajoule;
using Microseconds = std::chrono::duration<double, std::micro>;

template <class Call>
Microseconds timed(Call&& call) {
  const auto begin = std::chrono::steady_clock::now();
  call();
  return std::chrono::steady_clock::now() - begin;
}

std::string spread(std::vector<Microseconds> times) {
  std::ranges::sort(times);
  return fmt::format("[{:.3f}, {:.3f}, {:.3f}]", times[times.size() / 2].count(),
                     times[times.size() * 99 / 100].count(), times.back().count());
}

long lines_in(const std::filesystem::path& folder) {
  long lines = 0;
  for (const auto& file : std::filesystem::directory_iterator(folder)) {
    std::ifstream text(file.path());
    lines += std::count(std::istreambuf_iterator<char>(text), {}, '\n');
  }
  return lines;
}

int run(bool told, int open, int times) {
  const meter::MadeUpTree tree;
  tree.write("regions/none", "");
  const std::filesystem::path folder = tree.root() / "regions";
  regions::Program program(told ? std::optional(folder.string()) : std::nullopt);
  program.start({}, 10);
  for (int i = 0; i < open; ++i) program.begin("open", false);
  std::vector<Microseconds> begins, ends;
  std::uint64_t last = 0;
  for (int i = 0; i < times; ++i) {
    begins.push_back(timed([&] { last = program.begin("timed", false); }));
    ends.push_back(timed([&] { program.end(last); }));
  }
  program.stop();
  if (told)
    base::ensure(lines_in(folder) == 1 + open + 2L * times, "every begin and end is told");
  else
    base::ensure(program.energy_of(last).length.count() > 0, "the last region has an account");
  std::puts(fmt::format(R"({{"kind": "{}", "open": {}, "begin_us": {}, "end_us": {}}})",
                        told ? "told" : "here", open, spread(begins), spread(ends))
                .c_str());
  return 0;
}

}  // namespace

int main(int count, char** words) {
  const std::string_view kind = count == 4 ? words[1] : "";
  if (kind != "here" && kind != "told") {
    std::fputs("bench_regions here|told OPEN TIMES\n", stderr);
    return 2;
  }
  return run(kind == "told", std::atoi(words[2]), std::max(std::atoi(words[3]), 1));
}

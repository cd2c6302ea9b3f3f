// What metering costs: the sampler with a number of sources of one kind, for some seconds.
//
//   bench_meter KIND SOURCES HERTZ SECONDS      KIND: bare | file | waiting | spinning
//
// `bare`: what nobody can go below here, a thread that sleeps, reads as many files and does nothing
// else. `file`: RAPL zones of a made-up tree. `waiting` and `spinning`: a read takes 2.4 ms, as
// long as NVML's energy counter or a BMC, asleep or computing. Prints one line of JSON: the
// processor time of the sampler's threads over the wall time, the rounds, and the resident memory
// after the first tenth and at the end. Every source must have been read once a round, or it fails.

#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/error.h"
#include "base/thread_time.h"
#include "metering/meter/rapl.h"
#include "metering/meter/sampler.h"
#include "metering/testing/made_up_source.h"
#include "metering/testing/made_up_tree.h"

namespace {

using namespace parajoule;
using base::Seconds;
using Sources = std::vector<std::unique_ptr<meter::Source>>;

constexpr std::chrono::microseconds slow_read{2400};

double number(const char* text) {
  char* end = nullptr;
  const double value = std::strtod(text, &end);
  base::ensure(end != text && *end == '\0' && value > 0, "arguments are numbers above 0");
  return value;
}

Sources files(const meter::MadeUpTree& tree, int count) {
  for (int i = 0; i < count; ++i)
    tree.zone(fmt::format("sys/class/powercap/intel-rapl:{}", i), fmt::format("package-{}", i),
              1'000'000 + i);
  meter::Opened opened = meter::open_rapl(tree.options());
  base::ensure(opened.sources.size() == std::size_t(count), "every zone is a source");
  return std::move(opened.sources);
}

energy::Reading slowly(std::string_view kind) {
  const auto until = std::chrono::steady_clock::now() + slow_read;
  if (kind == "waiting") std::this_thread::sleep_until(until);
  while (std::chrono::steady_clock::now() < until) {
  }
  return 100.0;
}

Sources fakes(std::string_view kind, int count) {
  Sources sources;
  for (int i = 0; i < count; ++i)
    sources.push_back(
        meter::made_up(energy::described(fmt::format("fake {}", i), energy::Quantity::power),
                       [kind = std::string(kind)](Seconds) { return slowly(kind); }));
  return sources;
}

/// Resident, in bytes.
long resident() {
  long pages = 0;
  std::ifstream statm("/proc/self/statm");
  statm >> pages >> pages;
  return pages * ::sysconf(_SC_PAGESIZE);
}

/// As `parajoule measure` has it.
constexpr Seconds deliver_every{0.45};

void tell(std::string_view kind, int count, double hertz, const meter::SamplingCost& cost,
          long early, long late) {
  std::puts(fmt::format(R"({{"kind": "{}", "sources": {}, "hertz": {}, "core": {:.6f}, )"
                        R"("rounds": {}, "left_out": {}, "longest_round_seconds": {:.6f}, )"
                        R"("resident_early": {}, "resident_late": {}}})",
                        kind, count, hertz, cost.cpu / cost.wall, cost.rounds, cost.left_out,
                        cost.longest_round.count(), early, late)
                .c_str());
}

std::vector<int> opened_files(const meter::MadeUpTree& tree, int count) {
  std::vector<int> opened;
  for (int i = 0; i < count; ++i) {
    const std::string zone = fmt::format("sys/class/powercap/intel-rapl:{}", i);
    tree.zone(zone, fmt::format("package-{}", i), 1'000'000);
    opened.push_back(::open((tree.root() / zone / "energy_uj").c_str(), O_RDONLY | O_CLOEXEC));
    base::ensure(opened.back() >= 0, "every file opens");
  }
  return opened;
}

int run_bare(int count, double hertz, double seconds) {
  const meter::MadeUpTree tree;
  const std::vector<int> files = opened_files(tree, count);
  const long early = resident();
  const auto begin = std::chrono::steady_clock::now();
  meter::SamplingCost cost{.cpu = -base::thread_cpu_time()};
  while (cost.wall < Seconds(seconds)) {
    std::this_thread::sleep_until(begin + std::chrono::duration_cast<std::chrono::nanoseconds>(
                                              Seconds(double(++cost.rounds) / hertz)));
    std::array<char, 64> text;
    for (int file : files)
      base::ensure(::pread(file, text.data(), text.size(), 0) > 0, "every file is read");
    cost.wall = std::chrono::steady_clock::now() - begin;
  }
  cost.cpu += base::thread_cpu_time();
  for (int file : files) ::close(file);
  tell("bare", count, hertz, cost, early, resident());
  return 0;
}

int run(std::string_view kind, int count, double hertz, double seconds) {
  const meter::MadeUpTree tree;
  std::size_t values = 0;
  meter::Sampler sampler(kind == "file" ? files(tree, count) : fakes(kind, count),
                         {.hertz = hertz,
                          .deliver_every = deliver_every,
                          .sink =
                              [&](std::span<const energy::Row> rows) {
                                for (const energy::Row& row : rows)
                                  values += std::holds_alternative<double>(row.reading);
                              },
                          .sink_is = meter::Sampler::Pace::quick});
  std::this_thread::sleep_for(Seconds(seconds / 10));
  const long early = resident();
  std::this_thread::sleep_for(Seconds(seconds * 9 / 10));
  const long late = resident();
  sampler.stop();
  const meter::SamplingCost cost = sampler.cost();
  base::ensure(values == cost.rounds * std::size_t(count), "every source gave a value each round");
  tell(kind, count, hertz, cost, early, late);
  return 0;
}

}  // namespace

int main(int count, char** words) {
  if (count != 5) {
    std::fputs("bench_meter bare|file|waiting|spinning SOURCES HERTZ SECONDS\n", stderr);
    return 2;
  }
  const std::string_view kind = words[1];
  if (kind == "bare") return run_bare(int(number(words[2])), number(words[3]), number(words[4]));
  base::ensure(kind == "file" || kind == "waiting" || kind == "spinning", "a known kind");
  return run(kind, int(number(words[2])), number(words[3]), number(words[4]));
}

#include "analysis/plan/gather.h"

#include <fstream>
#include <utility>

#include <fmt/format.h>

#include "analysis/plan/pilot_table.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "metering/store/folder.h"

namespace parajoule::plan {
namespace {

namespace fs = std::filesystem;

bool is_record(const fs::path& file) {
  constexpr std::string_view magic("SQLite format 3\0", 16);
  std::string begin(magic.size(), '\0');
  std::ifstream(file, std::ios::binary).read(begin.data(), std::streamsize(begin.size()));
  return begin == magic;
}

void add_record(const fs::path& file, Gathered& gathered) {
  const store::Reader record(file);
  auto answer = pilot_of(record);
  if (const auto* why = std::get_if<std::string>(&answer))
    gathered.left_out.push_back(fmt::format("{}: {}", file.filename().string(), *why));
  else if (gathered.seen.insert(record.run().id).second)
    gathered.pilots.push_back(std::get<Pilot>(std::move(answer)));
}

/// Of a folder a damaged record must not hold up the others.
void add_if_sound(const fs::path& file, Gathered& gathered) {
  try {
    add_record(file, gathered);
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::input) throw;
    gathered.left_out.emplace_back(error.what());
  }
}

}  // namespace

void gather(const fs::path& path, Gathered& gathered, const tables::Notation& notation) {
  std::error_code failed;
  if (fs::is_directory(path, failed)) {
    for (const fs::path& file : store::records_of_all(path)) add_if_sound(file, gathered);
    return;
  }
  if (!fs::exists(path, failed))
    throw base::Error(base::Fault::input,
                      fmt::format("'{}' does not exist: --pilots takes records (.db), folders of "
                                  "records and tables of pilot runs",
                                  path.string()));
  if (is_record(path)) return add_record(path, gathered);
  const fs::path real = fs::canonical(path, failed);
  if (!failed && !gathered.seen.insert(real.string()).second) return;
  constexpr std::size_t most_bytes = 1 << 26;
  for (Pilot& pilot :
       pilots_in(base::plain_text(path, most_bytes), path.filename().string(), notation))
    gathered.pilots.push_back(std::move(pilot));
}

Gathered gathered(const std::vector<std::string>& named, const fs::path& own,
                  const fs::path& otherwise, const tables::Notation& notation) {
  Gathered gathered;
  for (const std::string& path : named) gather(path, gathered, notation);
  std::error_code failed;
  if (fs::exists(own, failed))
    gather(own, gathered);
  else if (named.empty() && fs::exists(otherwise, failed))
    gather(otherwise, gathered);
  return gathered;
}

}  // namespace parajoule::plan

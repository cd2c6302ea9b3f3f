#include "metering/store/folder.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include <dirent.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include "base/environment.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "base/secrets.h"
#include "metering/store/file_name.h"
#include "metering/store/found_run.h"
#include "metering/store/open_record.h"

namespace parajoule::store {
namespace {

using std::filesystem::path;

bool digits(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == text.npos;
}

/// Returns the number in a part's name.
std::string_view number_of_part(std::string_view name) {
  const std::size_t point = name.find('.');
  if (point == 0 || !name.ends_with(".db") || point + 3 >= name.size() || name.find('-') < point)
    return {};
  const std::string_view number = name.substr(point + 1, name.size() - point - 4);
  return digits(number) ? number : std::string_view();
}

/// Shorter numbers are smaller ones.
bool comes_before(const std::string& a, const std::string& b) {
  return a.size() != b.size() ? a.size() < b.size() : a < b;
}

/// The names of a folder's files that look like records.
struct Listing {
  std::vector<std::string> records = {};
  std::map<std::string, std::vector<std::string>> parts = {};  ///< by id, in no order
  std::error_code failure = {};
};

/// This keeps names and not paths, which take several times as long for many thousands of files.
Listing listing_of(const path& folder) {
  Listing listing;
  const std::unique_ptr<DIR, int (*)(DIR*)> entries(opendir(folder.c_str()), closedir);
  while (entries) {
    errno = 0;
    const dirent* entry = readdir(entries.get());  // NOLINT(concurrency-mt-unsafe): own stream
    if (!entry) break;
    const std::string_view name = static_cast<const char*>(entry->d_name);
    if (!number_of_part(name).empty())
      listing.parts[std::string(name.substr(0, name.find('.')))].emplace_back(name);
    else if (name.size() > 3 && name.ends_with(".db"))
      listing.records.emplace_back(name);
  }
  if (errno != ENOENT) listing.failure = {errno, std::generic_category()};
  return listing;
}

Listing complete_listing_of(const path& folder) {
  Listing listing = listing_of(folder);
  if (listing.failure)
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot read the folder of records '{}': {}", folder.string(),
                                  listing.failure.message()));
  return listing;
}

/// `path::filename` would allocate in each comparison of a sort.
std::string_view name_of(const path& file) {
  const std::string_view whole = file.native();
  return whole.substr(whole.rfind('/') + 1);
}

std::string_view id_in(std::string_view name) {
  const std::string_view stem = name.substr(0, name.rfind('.'));
  return stem.substr(stem.rfind('-') + 1);
}

std::string_view second_in(std::string_view name) { return name.substr(0, name.find('-')); }

/// Returns what stands between the start and the id.
std::string_view run_name_in(std::string_view name) {
  const std::size_t first = name.find('-'), last = name.rfind('-');
  return first < last ? name.substr(first + 1, last - first - 1) : std::string_view();
}

std::vector<path> in_folder(const path& folder, const std::vector<std::string>& names) {
  std::vector<path> files;
  for (const std::string& name : names) files.push_back(folder / name);
  return files;
}

/// A misnamed part counts only if all are.
std::optional<Run> header_of_parts(const std::vector<path>& parts) {
  std::optional<Run> misnamed;
  for (const path& part : parts) try {
      Run run = Reader(part).run();
      if (!is_misnamed(part, run)) return run;
      if (!misnamed) misnamed = std::move(run);
    } catch (const base::Error&) {
      // Its node is making it at this moment, or another has just merged it.
    }
  return misnamed;
}

std::vector<path> sorted_parts(const path& folder, std::vector<std::string> names) {
  std::ranges::sort(names, comes_before);
  return in_folder(folder, names);
}

std::optional<FoundRun> unmerged_run(const path& folder, const std::string& id,
                                     std::vector<std::string> names) {
  std::vector<path> parts = sorted_parts(folder, std::move(names));
  const auto run = header_of_parts(parts);
  if (!run) return {};
  return FoundRun{.file = folder / file_name(run->started_utc, run->name, id),
                  .parts = std::move(parts),
                  .is_unmerged = true};
}

void sort_by_names(std::vector<FoundRun>& runs) {
  std::ranges::sort(runs, std::ranges::greater(),
                    [](const FoundRun& run) { return name_of(run.file); });
}

std::vector<FoundRun> unsorted_runs_in(const path& folder, const OnUnreadableRun& on_unreadable) {
  Listing listing = complete_listing_of(folder);
  std::vector<FoundRun> runs;
  runs.reserve(listing.records.size());
  for (const std::string& name : listing.records) {
    runs.push_back({folder / name});
    if (const auto parts = listing.parts.extract(std::string(id_in(name))))
      runs.back().parts = sorted_parts(folder, std::move(parts.mapped()));
  }
  for (auto& [id, names] : listing.parts)
    if (auto run = unmerged_run(folder, id, std::move(names)))
      runs.push_back(*std::move(run));
    else if (on_unreadable)
      on_unreadable(id);
  return runs;
}

std::vector<path> files_of(std::vector<FoundRun> runs) {
  std::vector<path> files;
  files.reserve(runs.size());
  for (FoundRun& run : runs) files.push_back(std::move(run.file));
  return files;
}

Run header_of(const FoundRun& run) {
  const auto header = run.is_unmerged ? header_of_parts(run.parts) : std::nullopt;
  return header ? *header : Reader(run.file).run();
}

/// Whoever reads a record that has no header says what is wrong with it.
std::optional<Run> header_if_readable(const FoundRun& run) try {
  return header_of(run);
} catch (const base::Error& error) {
  if (error.fault == base::Fault::bug) throw;
  return {};
}

/// File names tell the start to the second; of runs that share one, the records know more. This
/// sorts those of the first second, and returns their number.
std::size_t sort_first_second(std::span<FoundRun> runs) {
  const std::string second(second_in(name_of(runs.front().file)));
  const auto later = std::ranges::find_if(
      runs, [&](const FoundRun& run) { return second_in(name_of(run.file)) != second; });
  const std::span same(runs.begin(), later);
  if (same.size() == 1 || second == second_in(file_name(unknown_start, "", ""))) return same.size();
  std::multimap<std::string, FoundRun, std::greater<>> by_start;
  for (FoundRun& run : same) {
    auto header = peek_run(run.file);
    if (!header) header = header_if_readable(run);
    by_start.emplace(header ? header->started_utc : "", std::move(run));
  }
  for (auto place = same.begin(); auto& [start, run] : by_start) *place++ = std::move(run);
  return same.size();
}

/// The first one if none can be read: whoever reads it says why.
path last_readable(std::span<FoundRun> runs,
                   const std::function<void(const std::string& why)>& passed_over) {
  std::vector<std::string> wrong;
  const auto found = newest_of(runs, [&](const FoundRun& run) {
    try {
      header_of(run);
      return true;
    } catch (const base::Error& error) {
      if (error.fault == base::Fault::bug) throw;
      wrong.emplace_back(error.what());
      return false;
    }
  });
  if (found && passed_over) std::ranges::for_each(wrong, passed_over);
  return found.value_or(runs.front().file);
}

std::optional<path> last_of_name(std::span<const FoundRun> runs, std::string_view name) {
  const NameInFile in_file(name);
  std::vector<FoundRun> candidates;
  for (const FoundRun& run : runs)
    if (in_file.may_be_in(run.file)) candidates.push_back(run);
  const std::string stored_name = base::without_secrets(name);
  return newest_of(candidates, [&](const FoundRun& run) {
    const auto header = header_if_readable(run);
    return header ? header->name == stored_name : in_file.is_in(run.file);
  });
}

/// A name may look like a path, as `meta-llama/Llama-3` does. Whoever reads a path that is neither
/// says so.
path file_or_last_of_name(const path& folder, std::string_view wanted) {
  std::error_code unknown;
  if (std::filesystem::is_regular_file(wanted, unknown) || listing_of(folder).failure)
    return wanted;
  return last_of_name(found_runs(folder), wanted).value_or(wanted);
}

/// This file has the id of the folder's newest run at the time of an import, and that of the
/// import.
constexpr std::string_view last_import_file = ".last-import";

std::optional<path> marked_as_last(const path& folder, std::span<const FoundRun> runs) {
  constexpr std::size_t most_bytes = 1024;
  const path file = folder / last_import_file;
  if (std::error_code unknown; !std::filesystem::is_regular_file(file, unknown)) return {};
  const std::string ids = base::plain_text(file, most_bytes), newest = id_of(runs.front().file);
  if (!ids.starts_with(newest + " ")) return {};
  const auto marked =
      std::ranges::find(runs, std::string_view(ids).substr(newest.size() + 1),
                        [](const FoundRun& run) { return id_in(name_of(run.file)); });
  return marked != runs.end() ? std::optional(marked->file) : std::nullopt;
}

std::vector<FoundRun> at_least_one_run(const path& folder) {
  std::vector<FoundRun> runs = found_runs(folder);
  if (runs.empty())
    throw base::Error(base::Fault::usage,
                      fmt::format("there are no records in the folder '{}'; --records and "
                                  "PARAJOULE_RECORDS name another folder",
                                  folder.string()));
  return runs;
}

[[noreturn]] void none(const path& folder, std::string_view wanted) {
  throw base::Error(base::Fault::usage, fmt::format("there is no record '{}' in the folder '{}'; "
                                                    "`parajoule runs list` shows what it contains",
                                                    wanted, folder.string()));
}

}  // namespace

bool is_part(const path& file) { return !number_of_part(file.filename().native()).empty(); }

bool is_misnamed(const path& part, const Run& run) { return part.stem().stem() != run.id; }

std::string id_of(const path& file) { return std::string(id_in(name_of(file))); }

double start_in_name(const path& file) {
  const std::string_view name = name_of(file);
  constexpr std::size_t length = 15;  // 20251130T101112
  if (name.size() < length) return 0;
  return seconds_of_utc(fmt::format("{}-{}-{}:{}:{}", name.substr(0, 4), name.substr(4, 2),
                                    name.substr(6, 5), name.substr(11, 2), name.substr(13, 2)));
}

NameInFile::NameInFile(std::string_view name) : text_(run_name_in(file_name("", name, ""))) {}

bool NameInFile::is_in(const path& file) const { return run_name_in(name_of(file)) == text_; }

bool NameInFile::may_be_in(const path& file) const {
  // A file that was renamed tells nothing.
  return is_in(file) || start_in_name(file) <= 0 ||
         run_name_in(name_of(file)) == std::string_view(text_).substr(0, text_.find('+'));
}

std::vector<path> records_in(const path& folder) {
  std::vector<std::string> names = complete_listing_of(folder).records;
  std::ranges::sort(names, std::ranges::greater());
  return in_folder(folder, names);
}

std::vector<path> parts_in(const path& folder, const std::string& id) {
  return sorted_parts(folder, std::move(listing_of(folder).parts[id]));
}

std::vector<path> parts_of(const path& record) {
  if (std::error_code unknown; std::filesystem::exists(record, unknown)) return {};
  return parts_in(record.has_parent_path() ? record.parent_path() : ".", id_of(record));
}

std::vector<path> runs_in(const path& folder) {
  std::vector<FoundRun> runs = unsorted_runs_in(folder, {});
  sort_by_names(runs);
  return files_of(std::move(runs));
}

std::optional<FoundRun> run_with_id(const path& folder, const std::string& id) {
  Listing listing = complete_listing_of(folder);
  std::vector<std::string> parts = std::move(listing.parts[id]);
  std::erase_if(listing.records, [&](const std::string& name) { return id_in(name) != id; });
  if (listing.records.empty()) return unmerged_run(folder, id, std::move(parts));
  return FoundRun{folder / std::ranges::max(listing.records),
                  sorted_parts(folder, std::move(parts))};
}

std::vector<RunFile> one_file_of_each_run(const path& folder, std::string_view name) {
  Listing listing = complete_listing_of(folder);
  std::ranges::sort(listing.records, std::ranges::greater());
  const NameInFile in_file(name);
  std::vector<RunFile> runs;
  for (const path& file : in_folder(folder, listing.records)) {
    listing.parts.erase(id_of(file));
    if (in_file.may_be_in(file)) runs.push_back({id_of(file), file, start_in_name(file)});
  }
  for (const auto& [id, names] : listing.parts) {
    const path first = folder / std::ranges::min(names, comes_before);
    if (struct stat status{}; stat(first.c_str(), &status) == 0)
      runs.push_back(
          {id, first, double(status.st_mtim.tv_sec) + 1e-9 * double(status.st_mtim.tv_nsec)});
  }
  std::ranges::stable_sort(runs, std::ranges::greater(), &RunFile::moment);
  return runs;
}

path run_of_part(const path& file) {
  if (!is_part(file)) return file;
  const auto run =
      run_with_id(file.has_parent_path() ? file.parent_path() : ".", file.stem().stem());
  return run && run->is_unmerged && run->parts.size() > 1 ? run->file : file;
}

std::vector<FoundRun> found_runs(const path& folder, const OnUnreadableRun& on_unreadable) {
  std::vector<FoundRun> runs = unsorted_runs_in(folder, on_unreadable);
  std::error_code failed;
  for (const auto& run : std::filesystem::directory_iterator(folder / "runs", failed))
    if (run.is_directory(failed) && digits(run.path().filename().native()))
      for (path& file : records_in(run.path())) runs.push_back({std::move(file)});
  sort_by_names(runs);
  return runs;
}

std::optional<path> newest_of(std::span<FoundRun> runs,
                              const std::function<bool(const FoundRun&)>& is_wanted) {
  while (!runs.empty()) {
    const std::span second = runs.first(sort_first_second(runs));
    if (const auto found = std::ranges::find_if(second, is_wanted); found != second.end())
      return found->file;
    runs = runs.subspan(second.size());
  }
  return {};
}

std::vector<path> records_of_all(const path& folder) {
  std::vector<FoundRun> runs = found_runs(folder);
  for (std::span rest(runs); !rest.empty();) rest = rest.subspan(sort_first_second(rest));
  return files_of(std::move(runs));
}

void mark_as_last(const path& record) {
  const path folder = record.parent_path(), file = folder / last_import_file;
  const std::vector<FoundRun> runs = at_least_one_run(folder);
  // Another user's file can be removed, but not written.
  std::error_code missing;
  std::filesystem::remove(file, missing);
  if (const std::string newest = id_of(runs.front().file); newest != id_of(record))
    base::write_text(file, newest + " " + id_of(record));
}

path last_started_record(const path& folder,
                         const std::function<void(const std::string& why)>& passed_over) {
  std::vector<FoundRun> runs = at_least_one_run(folder);
  return last_readable(runs, passed_over);
}

path find_record(const path& folder, std::string_view wanted,
                 const std::function<void(const std::string& why)>& passed_over) {
  if (wanted.find('/') != wanted.npos || wanted.ends_with(".db"))
    return file_or_last_of_name(folder, wanted);
  if (wanted != "last")
    if (const auto run = run_with_id(folder, std::string(wanted))) return run->file;
  std::vector<FoundRun> runs = at_least_one_run(folder);
  if (wanted == "last") {
    const std::optional<path> imported = marked_as_last(folder, runs);
    return imported ? *imported : last_readable(runs, passed_over);
  }
  if (wanted.empty()) none(folder, wanted);
  std::vector<path> found;
  for (const FoundRun& run : runs) {
    const std::string_view id = id_in(name_of(run.file));
    if (id == wanted) return run.file;
    if (id.starts_with(wanted)) found.push_back(run.file);
  }
  if (const auto file = last_of_name(runs, wanted)) return *file;
  if (found.empty()) none(folder, wanted);
  if (found.size() == 1) return found.front();
  std::vector<std::string> ids;
  for (const path& file : found) ids.push_back(id_of(file));
  throw base::Error(base::Fault::usage,
                    fmt::format("'{}' is the beginning of the ids of {} records: {}", wanted,
                                ids.size(), fmt::join(ids, ", ")));
}

std::filesystem::path records_folder(const std::string& given) {
  if (!given.empty()) return given;
  const char* named = std::getenv("PARAJOULE_RECORDS");
  return named && *named ? base::from_home(named) : "records";
}

}  // namespace parajoule::store

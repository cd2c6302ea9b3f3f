#include "metering/store/folder.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include <dirent.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include "base/environment.h"
#include "base/error.h"
#include "metering/store/file_name.h"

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

std::vector<path> records_among(const Listing& listing, const path& folder) {
  std::vector<path> files;
  for (const std::string& name : listing.records) files.push_back(folder / name);
  std::ranges::sort(files, std::ranges::greater(), &path::filename);
  return files;
}

// Of `<start>-<name>-<id>.db`; of a file with another name, its name.
std::string id_of(const path& file) {
  const std::string stem = file.stem();
  return stem.substr(stem.rfind('-') + 1);
}

bool is_called(const path& file, std::string_view name) {
  const auto without_start = [](const std::string& whole) {
    return whole.substr(std::min(whole.find('-'), whole.size()));
  };
  return !name.empty() &&
         without_start(file.filename()) == without_start(file_name("", name, id_of(file)));
}

/// Returns seconds since 1970, or 0 for a name of another form.
double start_in_name(const path& file) {
  const std::string name = file.filename();
  constexpr std::size_t length = 15;  // 20251130T101112
  if (name.size() < length) return 0;
  return seconds_of_utc(fmt::format("{}-{}-{}:{}:{}", name.substr(0, 4), name.substr(4, 2),
                                    name.substr(6, 5), name.substr(11, 2), name.substr(13, 2)));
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

Run header_of(const path& file) {
  const auto run = header_of_parts(parts_of(file));
  return run ? *run : Reader(file).run();
}

/// File names tell the start to the second; of those that share one the records know more.
void sort_newest_first(std::vector<path>& files) {
  const auto second = [](const path& file) {
    const std::string name = file.filename();
    return name.substr(0, name.find('-'));
  };
  const auto start = [](const path& file) {
    try {
      return header_of(file).started_utc;
    } catch (const base::Error& error) {
      if (error.fault == base::Fault::bug) throw;
      return std::string();  // whoever reads it says why it cannot be read
    }
  };
  std::ranges::sort(files, std::ranges::greater(), &path::filename);
  for (auto begin = files.begin(); begin != files.end();) {
    const std::string same = second(*begin);
    const auto end =
        std::find_if(begin, files.end(), [&](const path& file) { return second(file) != same; });
    if (end - begin > 1 && same != second(file_name(unknown_start, "", ""))) {
      std::vector<std::pair<std::string, path>> starts;
      for (auto file = begin; file != end; ++file) starts.emplace_back(start(*file), *file);
      std::ranges::stable_sort(starts, std::ranges::greater(),
                               &std::pair<std::string, path>::first);
      std::ranges::transform(starts, begin, &std::pair<std::string, path>::second);
    }
    begin = end;
  }
}

/// The first one if none can be read: whoever reads it says why.
path last_readable(const std::vector<path>& files,
                   const std::function<void(const std::string& why)>& passed_over) {
  std::vector<std::string> wrong;
  for (const path& file : files) {
    try {
      header_of(file);
      if (passed_over) std::ranges::for_each(wrong, passed_over);
      return file;
    } catch (const base::Error& error) {
      if (error.fault == base::Fault::bug) throw;
      wrong.emplace_back(error.what());
    }
  }
  return files.front();
}

[[noreturn]] void none(const path& folder, std::string_view wanted) {
  throw base::Error(base::Fault::usage, fmt::format("there is no record '{}' in the folder '{}'; "
                                                    "`parajoule runs list` shows what it contains",
                                                    wanted, folder.string()));
}

}  // namespace

bool is_part(const path& file) { return !number_of_part(file.filename().native()).empty(); }

bool is_misnamed(const path& part, const Run& run) { return part.stem().stem() != run.id; }

std::vector<path> records_in(const path& folder) {
  return records_among(complete_listing_of(folder), folder);
}

std::vector<path> parts_in(const path& folder, const std::string& id) {
  std::vector<std::string> names = std::move(listing_of(folder).parts[id]);
  std::ranges::sort(names, comes_before);
  return in_folder(folder, names);
}

std::vector<path> parts_of(const path& record) {
  if (std::error_code unknown; std::filesystem::exists(record, unknown)) return {};
  return parts_in(record.has_parent_path() ? record.parent_path() : ".", id_of(record));
}

std::vector<path> runs_in(const path& folder) {
  Listing listing = complete_listing_of(folder);
  std::vector<path> files = records_among(listing, folder);
  for (const path& file : files) listing.parts.erase(id_of(file));
  for (auto& [id, names] : listing.parts) {
    std::ranges::sort(names, comes_before);
    if (const auto run = header_of_parts(in_folder(folder, names)))
      files.push_back(folder / file_name(run->started_utc, run->name, id));
  }
  std::ranges::sort(files, std::ranges::greater(), &path::filename);
  return files;
}

std::vector<RunFile> one_file_of_each_run(const path& folder, std::string_view name) {
  Listing listing = complete_listing_of(folder);
  std::vector<RunFile> runs;
  for (const path& file : records_among(listing, folder)) {
    listing.parts.erase(id_of(file));
    if (is_called(file, name)) runs.push_back({id_of(file), file, start_in_name(file)});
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
  if (is_part(file))
    for (const path& run : runs_in(file.has_parent_path() ? file.parent_path() : "."))
      if (id_of(run) == file.stem().stem() && parts_of(run).size() > 1) return run;
  return file;
}

std::vector<path> records_of_all(const path& folder) {
  std::vector<path> files = runs_in(folder);
  std::error_code failed;
  for (const auto& run : std::filesystem::directory_iterator(folder / "runs", failed)) {
    if (!run.is_directory(failed) || !digits(run.path().filename().native())) continue;
    const std::vector<path> own = records_in(run.path());
    files.insert(files.end(), own.begin(), own.end());
  }
  sort_newest_first(files);
  return files;
}

path find_record(const path& folder, std::string_view wanted,
                 const std::function<void(const std::string& why)>& passed_over) {
  const bool is_path = wanted.find('/') != wanted.npos || wanted.ends_with(".db");
  if (is_path) return wanted;
  const std::vector<path> files = records_of_all(folder);
  if (files.empty())
    throw base::Error(base::Fault::usage,
                      fmt::format("there are no records in the folder '{}'; --records and "
                                  "PARAJOULE_RECORDS name another folder",
                                  folder.string()));
  if (wanted == "last") return last_readable(files, passed_over);
  std::vector<path> found;
  for (const path& file : files) {
    const std::string id = id_of(file);
    if (id == wanted) return file;
    if (!wanted.empty() && id.starts_with(wanted)) found.push_back(file);
  }
  for (const path& file : files)
    if (is_called(file, wanted)) return file;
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

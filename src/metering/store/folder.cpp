#include "metering/store/folder.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/environment.h"
#include "base/error.h"
#include "metering/store/file_name.h"

namespace parajoule::store {
namespace {

using std::filesystem::path;

bool digits(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == text.npos;
}

// `<id>.<node>.db`
bool is_part(const path& file) {
  const std::string node = file.stem().extension();
  return node.size() > 1 && digits(std::string_view(node).substr(1)) &&
         file.stem().stem().string().find('-') == std::string::npos;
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

Run header_of(const path& file) {
  const std::vector<path> parts = parts_of(file);
  for (const path& part : parts) try {
      return Reader(part).run();
    } catch (const base::Error&) {
      // Any other part has the same header.
    }
  return Reader(file).run();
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

std::vector<path> records_in(const path& folder) {
  std::vector<path> files;
  std::error_code failed;
  if (!std::filesystem::exists(folder, failed) && !failed) return files;
  auto entry = std::filesystem::directory_iterator(folder, failed);
  for (; !failed && entry != std::filesystem::directory_iterator(); entry.increment(failed))
    if (entry->path().extension() == ".db" && !is_part(entry->path()))
      files.push_back(entry->path());
  if (failed)
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot read the folder of records '{}': {}", folder.string(),
                                  failed.message()));
  std::ranges::sort(files, std::ranges::greater(), &path::filename);
  return files;
}

std::vector<path> parts_in(const path& folder, const std::string& id) {
  std::vector<path> parts;
  std::error_code failed;
  for (auto entry = std::filesystem::directory_iterator(folder, failed);
       !failed && entry != std::filesystem::directory_iterator(); entry.increment(failed)) {
    const std::string name = entry->path().filename();
    if (name.starts_with(id + ".") && name.ends_with(".db") && is_part(name))
      parts.push_back(entry->path());
  }
  std::ranges::sort(parts);
  return parts;
}

std::vector<path> parts_of(const path& record) {
  if (std::error_code unknown; std::filesystem::exists(record, unknown)) return {};
  return parts_in(record.has_parent_path() ? record.parent_path() : ".", id_of(record));
}

std::vector<path> runs_in(const path& folder) {
  std::vector<path> files = records_in(folder);
  std::set<std::string> ids;
  for (const path& file : files) ids.insert(id_of(file));
  std::error_code failed;
  for (const auto& entry : std::filesystem::directory_iterator(folder, failed)) {
    const path& part = entry.path();
    const std::string id = part.stem().stem();
    if (part.extension() != ".db" || !is_part(part) || ids.contains(id)) continue;
    try {
      const Run run = Reader(part).run();
      files.push_back(folder / file_name(run.started_utc, run.name, id));
      ids.insert(id);
    } catch (const base::Error&) {
      // Its node is making it at this moment, or another has just merged it.
    }
  }
  std::ranges::sort(files, std::ranges::greater(), &path::filename);
  return files;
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

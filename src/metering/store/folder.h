#pragma once

// The records of a folder, and the one a person means.

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "metering/store/reader.h"

namespace parajoule::store {

/// The folder of records: `given` on the command line, else PARAJOULE_RECORDS, else `records`.
std::filesystem::path records_folder(const std::string& given);

/// The files of a folder that look like records, newest first, but for parts of one that wait to
/// be merged. A folder that is not there has none. Throws Error{environment} if it cannot be read.
std::vector<std::filesystem::path> records_in(const std::filesystem::path& folder);

/// The same with the runs whose parts are not merged, each under the name that merging would give
/// it. Only `measure::open_record` can open such a name.
std::vector<std::filesystem::path> runs_in(const std::filesystem::path& folder);

/// A run's record, or the first of its parts.
struct RunFile {
  std::string id;
  std::filesystem::path file;
  double moment;  ///< in seconds since 1970: a record's start, or when a part was last written
};

/// Returns the runs that may have this name, newest first, without opening any file. The names of
/// parts do not tell, so all their runs are among them. Throws as `records_in`.
std::vector<RunFile> one_file_of_each_run(const std::filesystem::path& folder,
                                          std::string_view name);

/// Whether a file is called `<id>.<number>.db`, like the record of one of several nodes.
bool is_part(const std::filesystem::path& file);

/// Whether a part has another run than its name says.
bool is_misnamed(const std::filesystem::path& part, const Run& run);

/// The parts of a run in a folder, by their numbers.
std::vector<std::filesystem::path> parts_in(const std::filesystem::path& folder,
                                            const std::string& id);

/// The parts that stand for a record which does not exist; else none.
std::vector<std::filesystem::path> parts_of(const std::filesystem::path& record);

/// Returns the run of which a file is one of several unmerged parts; else the file itself.
std::filesystem::path run_of_part(const std::filesystem::path& file);

/// As `runs_in`, and for the folder of a study the records of its runs, which are in `runs/NUMBER`.
std::vector<std::filesystem::path> records_of_all(const std::filesystem::path& folder);

/// Makes `last` mean an imported record, whatever its date, until a newer run is in its folder.
/// Throws Error{environment} if that cannot be noted there.
void mark_as_last(const std::filesystem::path& record);

/// Returns the record that was started last and can be read. `passed_over` is told what is wrong
/// with those that began later. Throws Error{usage} if the folder has none.
std::filesystem::path last_started_record(
    const std::filesystem::path& folder,
    const std::function<void(const std::string& why)>& passed_over = {});

/// The record that `wanted` names: the path of a file; else, of those of `folder`, the one with
/// this id, the last one of exactly this name, or the one with the only id that begins so; or
/// `last`, the marked record or else the last started one. Throws Error{usage} in one line if there
/// is none, or more than one.
std::filesystem::path find_record(
    const std::filesystem::path& folder, std::string_view wanted,
    const std::function<void(const std::string& why)>& passed_over = {});

}  // namespace parajoule::store

#pragma once

// The runs of a study on disk. Each has a folder of its own below `runs/`, made before it begins:
//
//   defaults                    those with which the study began, a line each
//   runs/0007/run.json          which run it is: settings, repeat, how it is started
//   runs/0007/experiment.toml   the experiment as it was when the run was started
//   runs/0007/<start>-<name>-<id>.db   its record, by which it is known to be done
//   runs/0007/output            what the training said
//   runs/0007/diverged          marks a simulated run whose loss was not a number

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "runs/study/plan.h"
#include "runs/study/settings.h"

namespace parajoule::study {

/// A configuration with one seed, once or again.
struct Run {
  std::string study;
  Point point;
  std::size_t configuration = 0;     ///< number of the point in its study, seeds told apart
  std::vector<Assignment> set = {};  ///< all that is told the training, that of the point included
  Settings settings = {};            ///< all that holds then
  std::int64_t repeat = 1;
  std::filesystem::path folder = {};
  std::optional<std::filesystem::path> record = {};  ///< of the run that came to its end, if it has
  bool diverged = false;  ///< A simulated run would do so again, so this is its result.
  std::optional<SimulatedStart> simulated = {};

  bool has_result() const { return record || diverged; }
};

void mark_diverged(Run& run);

/// A sweep notes which version of the study its runs belong to, so that no verdict rests on the
/// runs of another.
void mark_swept(const Study& study);
bool has_changed_since_sweep(const Study& study);

/// The defaults with which the study in `folder` began. Its further runs get them too.
base::SettingTexts defaults_of(const std::filesystem::path& folder);

/// Adds those that the study needs for the first time.
void keep_defaults(const std::filesystem::path& folder, const std::vector<Examined>& examined);

/// What `runs/` of `folder` holds, in the order in which the runs were planned. A folder that is
/// not there has none. Throws Error{input} for one whose run.json is none.
std::vector<Run> runs_in(const std::filesystem::path& folder);

/// The record in the run's folder that says `done`; the first, if there are several.
std::optional<std::filesystem::path> done_record(const std::filesystem::path& run_folder);

/// The runs of a study by their records, for its report: those that are done, and the latest record
/// of others that have begun. Runs of earlier settings are left out.
std::vector<std::filesystem::path> records_of(const std::filesystem::path& folder);

/// The folder that the next run gets, below `folder`.
std::filesystem::path next_folder(const std::filesystem::path& folder);

/// Gives the run the next free folder below `runs/`, with its files, or with none if we die
/// meanwhile. A run that has its folder gets today's text of the experiment, which has the same
/// settings. Throws Error{environment} if it cannot be written.
void keep(Run& run, const std::filesystem::path& folder, const std::string& experiment);

/// Writes run.json anew if it says anything else: the regimes of a run may change. Without any it
/// is not the study's any more.
void keep_again(const Run& run);

}  // namespace parajoule::study

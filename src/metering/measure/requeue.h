#pragma once

// Which run a command continues: after Slurm has requeued its job, or with `--continues`. Every
// node asks this before its command starts, so at most one file of each earlier run is opened.

#include <optional>
#include <string>
#include <vector>

#include "base/environment.h"
#include "metering/store/folder.h"
#include "metering/store/record.h"

namespace parajoule::measure {

/// The setting with the id of the job's previous run.
inline constexpr std::string_view continues_key = "continues";
/// The setting that says how far that run had got when this one began, if it had not ended: the
/// latest moment in one of its files, a blank, and that file's name.
inline constexpr std::string_view continued_at_key = "continued_at";

/// Returns the id of the run before the requeue: the latest of the same job with the same command,
/// or else with the same name, if that run was cut short. A step of many nodes first tries the run
/// that had its number.
std::optional<std::string> run_before_requeue(const store::Record::Options& record,
                                              const std::string& own_id,
                                              const base::Environment& environment);

struct EarlierRun {
  std::string id;
  std::string continued_at = {};  ///< as in the setting; empty if it has ended

  std::vector<store::Setting> settings() const;
};

/// Returns the run that `--continues` names, which is never the one of `own_id`. Of a name, it is
/// the latest that no other continues. Throws Error{usage} if there is none.
EarlierRun run_to_continue(const std::filesystem::path& folder, const std::string& wanted,
                           const std::string& own_id);

/// Returns for how long the `earlier` record was still written after `continued_at`. That file's
/// own clock tells, so no two clocks need agree. Throws as `store::Reader`.
base::Seconds time_after(const std::string& continued_at, const std::filesystem::path& earlier);

}  // namespace parajoule::measure

#pragma once

// Which run a command continues when Slurm has requeued its job.

#include <optional>
#include <string>

#include "base/environment.h"
#include "metering/store/record.h"

namespace parajoule::measure {

/// The setting with the id of the job's previous run.
inline constexpr std::string_view continues_key = "continues";

/// Returns the id of the run before the requeue: the latest of the same job with the same command,
/// or else with the same name, if that run was cut short.
std::optional<std::string> run_before_requeue(const store::Record::Options& record,
                                              const std::string& own_id,
                                              const base::Environment& environment);

}  // namespace parajoule::measure

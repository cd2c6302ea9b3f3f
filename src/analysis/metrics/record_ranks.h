#pragma once

// What a record says about each of its ranks, and each stage of its pipeline.

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "analysis/metrics/run_account.h"
#include "analysis/report/ranks.h"
#include "metering/store/reader.h"

namespace parajoule::metrics {

/// None if the setting is missing or is no finite number.
std::optional<double> number_setting(const store::Reader& record, std::string_view key);

bool is_elastic(const store::Reader& record);

/// The model of the GPU that a source meters; "GPU" if the source does not name it.
std::string gpu_model(const store::Source& source);

/// The ranks of a training or a measured program, with its servers. It has none without steps.
report::RunRanks ranks_in(const store::Reader& record);

/// The most bytes in tensors on each rank's GPU. Only a run that is done or stopped has them.
std::map<int, std::int64_t> gpu_peaks_in(const store::Reader& record);

/// The settings `staleness.R.*`, in the order of the ranks.
std::vector<report::RankStaleness> staleness_in(const store::Reader& record);

/// Empty unless the record is of a training with several stages, and has phases.
report::RunStages stage_uses_in(const store::Reader& record, const RunWithSeries& read);

}  // namespace parajoule::metrics

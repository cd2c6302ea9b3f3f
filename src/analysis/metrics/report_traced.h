#pragma once

// The energy of a run over its time, for "where the kWh went" and for its profile.

#include <optional>

#include "analysis/metrics/run_account.h"
#include "analysis/report/profile.h"
#include "analysis/report/uses.h"
#include "metering/store/reader.h"

namespace parajoule::metrics {

/// The run's total as it grew; none without one.
std::optional<report::EnergyCurve> energy_over_time(const RunAccount& account,
                                                    const NodeSeries& series);

/// The same for each rank of a training whose node counts in that total.
report::RankEnergies energy_by_rank(const store::Reader& record, const RunAccount& account,
                                    const NodeSeries& series);

/// Of the measured energy, else the modelled one. None of a run without phases or energy.
std::optional<report::RunUses> uses_in(const store::Reader& record, const RunAccount& account,
                                       const NodeSeries& series);

/// The power of its GPUs, or without any of all that counts in its total. None without readings.
std::optional<report::Profiled> profile_in(const RunAccount& account, const NodeSeries& series,
                                           const store::Reader& record);

}  // namespace parajoule::metrics

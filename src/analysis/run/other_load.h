#pragma once

// Other programs' work on the processors whose energy counts as the job's.

#include <optional>
#include <span>

#include "metering/energy/account.h"
#include "metering/store/reader.h"

namespace parajoule::run {

/// Both members are mean numbers of busy logical processors.
struct OtherLoad {
  double job_processors;
  double other_processors;
};

/// `series` are the node's sources. `span` is its whole command, or all that `train` has metered,
/// because the record has only sums. The result is empty if the load is negligible, or unknown, as
/// for a killed run.
std::optional<OtherLoad> other_load_of(const store::Reader& record, int node,
                                       std::span<const energy::Series> series, energy::Span span);

}  // namespace parajoule::run

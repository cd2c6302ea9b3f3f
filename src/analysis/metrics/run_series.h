#pragma once

// The account of a run together with the readings it was made of, which are read but once.

#include <vector>

#include "analysis/metrics/run_account.h"

namespace parajoule::metrics {

/// Of each node, in the order of `RunAccount::whole.nodes`.
using NodeSeries = std::vector<std::vector<energy::Series>>;

struct RunWithSeries {
  RunAccount account;
  NodeSeries series;
};

/// Throws Error{input} as `store::Reader` does.
RunWithSeries account_with_series(const store::Reader& record);

}  // namespace parajoule::metrics

#pragma once

// For tests: the readings of a source that is not there.

#include <algorithm>
#include <functional>
#include <utility>

#include "base/error.h"
#include "metering/energy/account.h"

namespace parajoule::energy {

using Curve = std::function<double(double)>;

/// A source read at `hertz` from 0 to `end` whose values follow a curve.
inline Series follow(Description description, double end, double hertz, const Curve& curve) {
  Series series{std::move(description), {}};
  for (int i = 0; i <= int(end * hertz); ++i)
    series.rows.push_back({0, base::Seconds(i / hertz), curve(i / hertz)});
  return series;
}

/// Sorts rows of many sources, as the sampler's sink or a record gives them. `Row::source` is the
/// place in `descriptions`.
inline std::vector<Series> by_source(std::span<const Description> descriptions,
                                     std::span<const Row> rows) {
  std::vector<Series> series;
  for (const Description& description : descriptions) series.push_back({description, {}});
  for (const Row& row : rows) {
    base::ensure(row.source < series.size(), "a row's source is in the list");
    series[row.source].rows.push_back(row);
  }
  for (Series& one : series) std::ranges::stable_sort(one.rows, {}, &Row::at);
  return series;
}

}  // namespace parajoule::energy

#pragma once

// For tests: the readings of a source that is not there.

#include <functional>
#include <utility>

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

}  // namespace parajoule::energy

#pragma once

// A rank's part of the energy.

#include <memory>
#include <tuple>
#include <vector>

#include "analysis/run/attribution.h"
#include "metering/energy/account.h"
#include "metering/energy/curve.h"

namespace parajoule::run {

using energy::SourceCurve;

/// A weighted sum of sources, such as a rank's GPU and its part of the host.
class EnergyShare {
 public:
  /// `sum` is the place of the source in the rank's sums of a long run; beyond them, it has none.
  void add(std::shared_ptr<const SourceCurve> curve, double weight, std::size_t sum);
  /// Sources that have `sums` count with that `part` of them, instead of their curves.
  Cost cost_of(energy::Span span, std::span<const double> sums = {}, double part = 1) const;

 private:
  std::vector<std::tuple<std::shared_ptr<const SourceCurve>, double, std::size_t>> parts_;
};

}  // namespace parajoule::run

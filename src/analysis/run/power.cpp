#include "analysis/run/power.h"

namespace parajoule::run {

void EnergyShare::add(std::shared_ptr<const SourceCurve> curve, double weight, std::size_t sum) {
  parts_.emplace_back(std::move(curve), weight, sum);
}

Cost EnergyShare::cost_of(energy::Span span, std::span<const double> sums, double part) const {
  Cost cost{.time = span.length()};
  for (const auto& [curve, weight, sum] : parts_)
    cost.energy(curve->label()) +=
        (sum < sums.size() ? base::Joules{sums[sum] * part} : curve->between(span)) * weight;
  return cost;
}

}  // namespace parajoule::run

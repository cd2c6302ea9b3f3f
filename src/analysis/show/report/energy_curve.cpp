#include "analysis/show/report/energy_curve.h"

#include <algorithm>

namespace parajoule::report {

using base::Joules;
using base::Seconds;

Joules EnergyCurve::until(Seconds at) const {
  if (moments_.empty() || at <= moments_.front().at) return {};
  if (at >= moments_.back().at) return moments_.back().energy;
  const auto after = std::ranges::upper_bound(moments_, at, {}, &Moment::at);
  const auto before = after - 1;
  const double part = (at - before->at) / (after->at - before->at);
  return before->energy + part * (after->energy - before->energy);
}

Joules EnergyCurve::between(Seconds begin, Seconds end) const {
  return end > begin ? until(end) - until(begin) : Joules{};
}

bool EnergyCurve::knows(Seconds begin, Seconds end) const {
  auto next = std::ranges::upper_bound(moments_, begin, {}, &Moment::at);
  for (; next != moments_.end(); ++next) {
    if (!next->known) return false;
    if (next->at >= end) break;
  }
  return true;
}

Seconds EnergyCurve::prepend(const EnergyCurve& earlier) {
  const Seconds shift = moments_.front().at - earlier.moments_.back().at;
  std::vector<Moment> joined = earlier.moments_;
  for (Moment& moment : joined) moment.at += shift;
  joined.pop_back();
  for (Moment& moment : moments_) moment.energy += earlier.moments_.back().energy;
  moments_.front().known = earlier.moments_.back().known;
  moments_.insert(moments_.begin(), joined.begin(), joined.end());
  return shift;
}

EnergyCurve EnergyCurve::unknown() const {
  return EnergyCurve({{moments_.front().at, {}}, {moments_.back().at, {}, false}});
}

}  // namespace parajoule::report

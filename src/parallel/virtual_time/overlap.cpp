#include "parallel/virtual_time/overlap.h"

#include <algorithm>

namespace parajoule::virtual_time {

double Overlap::shared(const std::vector<Stretch>& others, Stretch with) {
  double sum = 0;
  for (const Stretch& other : others)
    sum += std::max(0.0, std::min(other.end, with.end) - std::max(other.begin, with.begin));
  return sum;
}

double Overlap::computes(double begin, double end) {
  if (!computing_.empty() && computing_.back().end == begin)
    computing_.back().end = end;
  else
    computing_.push_back({begin, end});
  return shared(transfers_, {begin, end});
}

double Overlap::transfers(double begin, double end) {
  transfers_.push_back({begin, end});
  return shared(computing_, {begin, end});
}

void Overlap::forget_until(double transfers, double computing) {
  std::erase_if(computing_, [&](const Stretch& one) { return one.end <= transfers; });
  std::erase_if(transfers_, [&](const Stretch& one) { return one.end <= computing; });
}

}  // namespace parajoule::virtual_time

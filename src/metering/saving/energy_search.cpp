#include "metering/saving/energy_search.h"

#include <algorithm>
#include <cmath>

namespace parajoule::saving {
namespace {

// The constants were chosen with `bench_saving tuning`.
constexpr double bin_width = 0.04;
constexpr double significant_sigmas = 2;
/// Evidence against greater depths fades by this factor in a round, so that one that was given up
/// by chance is tried again.
constexpr double kept_weight = 0.97;
constexpr double negligible_weight = 1e-3;
constexpr std::size_t remembered_rounds = 16, rounds_for_retreat = 2;
constexpr double retreat_recovery = 0.02;    // of a depth, in a round without a loss
constexpr std::size_t searched_rounds = 24;  // A dozen reach the lowest limit.
/// Nothing is saved if the mean saving is below the first, and cannot be above the second.
constexpr double worthwhile = 0.002, surely_worthwhile = 0.01;
constexpr double least_loss = 0.005;  // that leads to a retreat

}  // namespace

void EnergySearch::Mean::add(const Mean& other) {
  sum += other.sum;
  weight += other.weight;
}

double EnergySearch::Mean::doubt() const { return significant_sigmas * std::sqrt(variance()); }

EnergySearch::Mean EnergySearch::mean_of_last(std::size_t rounds) const {
  Mean mean;
  const auto count = std::ptrdiff_t(std::min(rounds, recent_.size()));
  for (auto each = recent_.end() - count; each != recent_.end(); ++each) mean.add(*each);
  return mean;
}

void EnergySearch::add(const Trial& trial) {
  const double weight = 1 / (trial.noise * trial.noise);
  const Mean round{weight * trial.change, weight};
  if (trial.is_balanced) add_to_bin(trial.depth, round);
  if (recent_.size() == remembered_rounds) recent_.pop_front();
  recent_.push_back(round);
  ++rounds_;
  ++rounds_since_retreat_;
  was_furthest_ |= trial.is_furthest;
  if (was_furthest_ && rounds_since_retreat_ >= rounds_for_retreat) retreat(trial.depth);
}

void EnergySearch::add_to_bin(double depth, const Mean& round) {
  const auto own = bins_.try_emplace(int(std::lround(depth / bin_width))).first;
  own->second.add(round);
  for (auto bin = std::next(own); bin != bins_.end(); ++bin)
    bin->second = {kept_weight * bin->second.sum, kept_weight * bin->second.weight};
  std::erase_if(bins_, [](const auto& bin) { return bin.second.weight < negligible_weight; });
}

void EnergySearch::retreat(double depth) {
  const Mean recent = mean_of_last(rounds_since_retreat_);
  if (recent.value() <= 0) retreat_ = std::min(1.0, retreat_ + retreat_recovery);
  if (recent.value() <= std::max(recent.doubt(), least_loss)) return;
  retreat_ = depth / 2;
  rounds_since_retreat_ = 0;
}

double EnergySearch::useful_depth() const {
  const auto highest = [](const auto& bin) { return bin.second.value() + bin.second.doubt(); };
  const auto best = std::ranges::min_element(bins_, {}, highest);
  // Some workloads begin to save only far below their limit.
  if (best == bins_.end() || (!was_furthest_ && highest(*best) > -surely_worthwhile))
    return retreat_;
  const auto worse = std::find_if(best, bins_.end(), [&](const auto& bin) {
    return bin.second.value() - best->second.value() >
           std::hypot(bin.second.doubt(), best->second.doubt());
  });
  return std::min(retreat_, worse == bins_.end() ? 1 : (worse->first - 1) * bin_width);
}

bool EnergySearch::saves_nothing() const {
  if (!was_furthest_ || rounds_ < searched_rounds) return false;
  const Mean recent = mean_of_last(remembered_rounds);
  const auto has_saved = [](const auto& bin) {
    return bin.second.value() + bin.second.doubt() < -surely_worthwhile;
  };
  return recent.value() > -worthwhile && recent.value() - recent.doubt() > -surely_worthwhile &&
         std::ranges::none_of(bins_, has_saved);
}

}  // namespace parajoule::saving

#include "base/tables/time_order.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <utility>

namespace parajoule::tables {

void TimeOrder::collect(const TimeSeries& series, const Sample& sample) {
  if (series.number >= series_.size()) series_.resize(series.number + 1);
  SeriesOrder& own = series_[series.number];
  if (sample.time < std::exchange(own.previous, sample.time)) ++disorder_.steps_back;
  own.latest = std::max(own.latest, sample.time);
  if (sample.time == own.latest) return;
  if (disorder_.early_samples++ == 0) disorder_.first_line = sample.line;
  own.early.push_back(
      {.time = sample.time, .value = sample.value.value_or(std::nan("")), .line = sample.line});
  if (sample.end) own.early_ends.push_back({.line = sample.line, .time = *sample.end});
}

void TimeOrder::sort() {
  for (SeriesOrder& own : series_) {
    own.latest = no_time;
    const auto is_earlier = [&](const PackedSample& one, const PackedSample& other) {
      return one.time != other.time ? one.time < other.time : comes_before(one.line, other.line);
    };
    // The early samples of two joined logs are in order already.
    if (!std::ranges::is_sorted(own.early, is_earlier)) std::ranges::sort(own.early, is_earlier);
  }
}

void TimeOrder::merge(const TimeSeries& series, const Sample& sample, const TakeSample& take) {
  if (series.number >= series_.size()) series_.resize(series.number + 1);
  SeriesOrder& own = series_[series.number];
  if (sample.time < own.latest) return;
  own.latest = sample.time;
  for (; !own.early.empty() && own.early.front().time < sample.time; own.early.pop_front())
    hand_out(series, unpacked(own.early.front(), own), take);
  hand_out(series, sample, take);
}

Sample TimeOrder::unpacked(const PackedSample& early, const SeriesOrder& own) const {
  Sample sample{.line = early.line, .time = early.time, .end = {}, .value = {}};
  if (!std::isnan(early.value)) sample.value = early.value;
  const auto end = std::ranges::lower_bound(
      own.early_ends, early.line, std::bind_front(&TimeOrder::comes_before, this), &RowEnd::line);
  if (end != own.early_ends.end() && end->line == early.line) sample.end = end->time;
  return sample;
}

void TimeOrder::hand_out(const TimeSeries& series, const Sample& sample, const TakeSample& take) {
  std::optional<Sample>& taken = series_[series.number].taken;
  const bool is_repeat = taken && sample.time == taken->time && sample.value == taken->value;
  if (!is_repeat) {
    if (taken && comes_before(sample.line, taken->line)) ++disorder_.turns;
    taken = sample;
  }
  take(series, sample);
}

}  // namespace parajoule::tables

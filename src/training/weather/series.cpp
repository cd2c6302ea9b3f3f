#include "training/weather/series.h"

#include <algorithm>
#include <functional>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "training/weather/time_text.h"

namespace parajoule::weather {

namespace {

class InMemory final : public Series {
 public:
  InMemory(Grid grid, Times times, std::vector<float> states)
      : Series(std::move(grid), std::move(times)), states_(std::move(states)) {
    base::ensure(states_.size() == std::size_t(size()) * shape().count(),
                 "there is a value for each cell of each state");
  }

  void read(std::int64_t index, std::span<float> out) const override {
    const std::size_t count = shape().count();
    base::ensure(index >= 0 && index < size() && out.size() == count, "a state and room for it");
    std::copy_n(states_.begin() + std::ptrdiff_t(std::size_t(index) * count), count, out.begin());
  }

 private:
  std::vector<float> states_;
};

std::string counted(std::int64_t number, std::string_view unit) {
  return fmt::format("{} {}{}", number, unit, number == 1 ? "" : "s");
}

}  // namespace

std::string Interval::text(std::int64_t steps) const {
  if (months != 0) return counted(months * steps, "month");
  const std::int64_t seconds = span.count() * steps;
  constexpr std::int64_t hour = 3600;
  if (seconds % (24 * hour) == 0) return counted(seconds / (24 * hour), "day");
  if (seconds % hour == 0) return fmt::format("{} h", seconds / hour);
  return fmt::format("{} min", double(seconds) / 60);
}

Series::Series(Grid grid, Times times) : grid_(std::move(grid)), times_(std::move(times)) {
  const std::size_t cells = grid_.shape().count();
  base::ensure(grid_.mask.size() == cells && grid_.climatology.size() == cells,
               "mask and climatology are as large as a state");
  base::ensure(times_.steps.size() == times_.times.size(), "each state has its time");
  base::ensure(
      std::ranges::adjacent_find(times_.steps, std::greater_equal<>()) == times_.steps.end(),
      "states are in the order of their times");
}

std::vector<std::int64_t> Series::starts(std::int64_t steps) const {
  base::ensure(steps >= 0, "a forecast goes forward");
  std::vector<std::int64_t> found;
  // Steps are whole numbers in strict order: the last is `steps` later only if none is missing.
  for (std::int64_t first = 0; first + steps < size(); ++first)
    if (times_.steps[std::size_t(first + steps)] - times_.steps[std::size_t(first)] == steps)
      found.push_back(first);
  return found;
}

std::vector<std::int64_t> Series::cases(std::int64_t steps) const {
  std::vector<std::int64_t> found = starts(steps);
  if (!found.empty()) return found;
  std::int64_t most = std::min(steps, size());
  while (most > 0 && starts(most).empty()) --most;
  const std::string from = size() > 0 ? written(times_.times.front()) : "the end";
  throw base::Error(base::Fault::usage, fmt::format("{} steps ahead are too many: from {} on, at "
                                                    "most {} steps follow each other without a gap",
                                                    steps, from, most));
}

std::unique_ptr<Series> series_of(Grid grid, Times times, std::vector<float> states) {
  return std::make_unique<InMemory>(std::move(grid), std::move(times), std::move(states));
}

}  // namespace parajoule::weather

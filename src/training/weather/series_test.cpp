#include "training/weather/series.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::weather {
namespace series_test {

using testing::ElementsAre;
using testing::IsEmpty;

/// States of one variable in one row of two cells, at these steps.
std::unique_ptr<Series> at(const std::vector<std::int64_t>& steps) {
  const Interval six_hours{.span = std::chrono::hours(6)};
  Times times{.interval = six_hours, .steps = steps, .times = {}};
  std::vector<float> states;
  for (const std::int64_t step : steps) {
    times.times.emplace_back(six_hours.span * step);
    states.insert(states.end(), {float(step), float(-step)});
  }
  Grid grid{.variables = {{.name = "t", .unit = "K"}},
            .latitudes = {0},
            .longitudes = {0, 180},
            .mask = {1, 1},
            .climatology = {0, 0}};
  return series_of(std::move(grid), std::move(times), std::move(states));
}

TEST(Series, StartsAreFollowedByAllTheirSteps) {
  const auto series = at({0, 1, 2, 4, 5, 6, 7, 9});
  EXPECT_THAT(series->starts(0), ElementsAre(0, 1, 2, 3, 4, 5, 6, 7));
  EXPECT_THAT(series->starts(1), ElementsAre(0, 1, 3, 4, 5));
  EXPECT_THAT(series->starts(2), ElementsAre(0, 3, 4));
  EXPECT_THAT(series->starts(3), ElementsAre(3));
  EXPECT_THAT(series->starts(4), IsEmpty());
  EXPECT_THAT(series->starts(100), IsEmpty());
  EXPECT_THAT(at({})->starts(0), IsEmpty());
}

TEST(Series, ReadsWhatItWasGiven) {
  const auto series = at({3, 4});
  std::vector<float> state(2);
  series->read(1, state);
  EXPECT_THAT(state, ElementsAre(4, -4));
}

TEST(Series, IntervalsAreToldInTheUnitTheyFill) {
  const Interval six_hours{.span = std::chrono::hours(6)};
  EXPECT_EQ(six_hours.text(), "6 h");
  EXPECT_EQ(six_hours.text(4), "1 day");
  EXPECT_EQ(six_hours.text(5), "30 h");
  EXPECT_EQ(six_hours.text(40), "10 days");
  EXPECT_EQ(Interval{.span = std::chrono::minutes(30)}.text(), "30 min");
  EXPECT_EQ(Interval{.months = 1}.text(3), "3 months");
}

}  // namespace series_test
}  // namespace parajoule::weather

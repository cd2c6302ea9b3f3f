#include "training/weather/axes.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"

namespace parajoule::weather {
namespace axes_test {

using namespace std::chrono;
using testing::ElementsAre;
using testing::Optional;

TEST(Axes, LongitudesGoEastwardWhereverTheyBegin) {
  EXPECT_THAT(common_longitudes({180, -90, 0, 90}), ElementsAre(0, 90, 180, 270));
  EXPECT_THAT(common_longitudes({20, 110, 200, 290, 380}), ElementsAre(20, 110, 200, 290));
  // Europe, across Greenwich.
  EXPECT_THAT(common_longitudes({350, 355, 0, 5}), ElementsAre(-10, -5, 0, 5));
  EXPECT_TRUE(around_the_globe(common_longitudes({180, -90, 0, 90})));
  EXPECT_FALSE(around_the_globe(common_longitudes({350, 355, 0, 5})));
}

TEST(Axes, PlacesAreFoundByValue) {
  const std::vector<double> common = {-10, 0, 10};
  EXPECT_THAT(places(common, std::vector<double>{0, 10, 350}, 360), Optional(ElementsAre(2, 0, 1)));
  EXPECT_EQ(places(common, std::vector<double>{0, 10, 20}, 360), std::nullopt);
  EXPECT_EQ(places(common, std::vector<double>{0, 10, 350}, 0), std::nullopt);
}

TEST(Axes, TheShortestIntervalIsTheStep) {
  const sys_seconds begin = sys_days(year(2000) / 1 / 1);
  const Timeline found = timeline({begin + hours(24), begin, begin + hours(6)});
  EXPECT_EQ(found.interval.text(), "6 h");
  EXPECT_EQ(found.steps, 5);
  EXPECT_EQ(found.step(begin + hours(12)), 2);
  EXPECT_EQ(found.step(begin + hours(13)), std::nullopt);
  EXPECT_THROW(timeline({begin, begin + hours(6), begin + hours(15)}), base::Error);
  EXPECT_THROW(timeline({begin}), base::Error);
}

TEST(Axes, MonthsAreThoseOfTheCalendar) {
  std::vector<sys_seconds> middles;
  for (int i = 0; i < 24; ++i)
    middles.push_back(sys_days(year(1982) / 1 / 16) + i * seconds(2'629'800));
  const Timeline found = timeline(middles);
  EXPECT_EQ(found.interval.text(), "1 month");
  EXPECT_EQ(found.steps, 24);
}

TEST(Axes, WeeksAreNoMonths) {
  for (const int days : {28, 30}) {
    std::vector<sys_seconds> times;
    for (int i = 0; i < 14; ++i)
      times.push_back(sys_days(year(2001) / 1 / 1) + i * hours(24 * days));
    const Timeline found = timeline(times);
    EXPECT_EQ(found.interval.text(), fmt::format("{} days", days));
    EXPECT_EQ(found.steps, 14);
  }
}

}  // namespace axes_test
}  // namespace parajoule::weather

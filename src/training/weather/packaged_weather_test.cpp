#include "training/weather/packaged_weather.h"

#include <algorithm>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"

namespace parajoule::weather {
namespace packaged_weather_test {

using std::chrono::sys_days;
using testing::ElementsAre;

std::vector<std::string> names(const Series& series) {
  std::vector<std::string> found;
  for (const Variable& variable : series.grid().variables) found.push_back(variable.name);
  return found;
}

std::vector<float> state(const Series& series, std::int64_t index) {
  std::vector<float> values(series.shape().count());
  series.read(index, values);
  return values;
}

// What is expected was found with netCDF4 and NumPy.
TEST(PackagedWeather, TheStormHasItsVariablesStepsAndMask) {
  const auto series = open_storm(storm_folder, Period::training);
  const Grid& grid = series->grid();
  EXPECT_THAT(names(*series), ElementsAre("p", "t", "u", "v", "u500", "v500"));
  EXPECT_EQ(series->shape(), (base::Shape{6, 32, 36}));
  EXPECT_EQ(grid.latitudes.front(), 60);
  EXPECT_EQ(grid.latitudes.back(), 21.25);
  EXPECT_EQ(grid.longitudes.front(), 220);  // 140 degrees west
  EXPECT_EQ(grid.longitudes.back(), 307.5);
  EXPECT_EQ(series->times().interval.text(), "6 h");
  EXPECT_EQ(series->times().times.front(), sys_days(std::chrono::year(1996) / 1 / 5));
  EXPECT_EQ(series->size(), 45);  // of 48: 17, 36 and 37 lack a variable
  EXPECT_EQ(series->starts(1).size(), 42u);
  EXPECT_NEAR(grid.variables[0].mean, 101580.8805, 1e-3);
  EXPECT_NEAR(grid.variables[0].deviation, 1073.04586, 1e-4);
  EXPECT_NEAR(grid.variables[5].deviation, 11.7111786, 1e-6);
  const std::vector<float> first = state(*series, 0);
  EXPECT_NEAR(first[20 * 36 + 10], -0.30136694, 1e-5);  // 101257.5 Pa
  EXPECT_NEAR(first[(5 * 32 + 20) * 36 + 10], -0.91718318, 1e-5);
  EXPECT_EQ(std::ranges::count(grid.mask, 0.0f), 6 * 210);
  const auto held_out = open_storm(storm_folder, Period::validation);
  EXPECT_EQ(held_out->size(), 16);
  EXPECT_EQ(held_out->starts(1).size(), 15u);
  EXPECT_EQ(held_out->grid().mask, grid.mask);
  EXPECT_EQ(open_storm(storm_folder, Period::test)->size(), 0);
}

TEST(PackagedWeather, NoFolderNamesThePackage) {
  try {
    open_storm("/nowhere", Period::training);
    FAIL();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input);
    EXPECT_STREQ(
        error.what(),
        "/nowhere/Pstorm.cdf does not exist; install it with `apt-get install libncarg-data`");
  }
}

TEST(PackagedWeather, WindsGoRoundTheGlobeMonthByMonth) {
  const auto series = open_navy_winds(navy_winds_folder, Period::training);
  EXPECT_THAT(names(*series), ElementsAre("u", "v"));
  EXPECT_EQ(series->shape(), (base::Shape{2, 72, 144}));
  EXPECT_EQ(series->grid().latitudes.front(), 90);
  EXPECT_EQ(series->grid().longitudes.front(), 0);  // 20 in the file
  EXPECT_EQ(series->times().interval.text(), "1 month");
  EXPECT_EQ(series->size(), 108);
  EXPECT_EQ(series->starts(1).size(), 107u);
  EXPECT_EQ(open_navy_winds(navy_winds_folder, Period::validation)->size(), 24);
  EXPECT_NEAR(series->grid().variables[0].mean, 0.0398980, 1e-6);
  EXPECT_NEAR(series->grid().variables[0].deviation, 4.5199695, 1e-6);
  EXPECT_NEAR(state(*series, 0)[62 * 144 + 13], -0.2864297, 1e-5);  // at 65 S, 32.5 E
}

}  // namespace packaged_weather_test
}  // namespace parajoule::weather

#include "analysis/show/report/maps.h"

#include <cmath>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::report {
namespace maps_test {

using testing::HasSubstr;

Maps small() {
  return {.unit = "K's",
          .latitudes = {60, 50},
          .longitudes = {-140, -130, -120},
          .truth = {1, 2, 3, 4, 5, NAN},
          .forecast = {1, 2, 7, 4, 4, NAN}};
}

TEST(Maps, ShowBothFieldsAndTheirDifferenceWhereTheyAre) {
  const std::string commands = commands_of(small());
  EXPECT_THAT(commands, HasSubstr("$m0 << EOD\n-140 60 1\n-130 60 2\n-120 60 3\n-140 50 4\n"));
  EXPECT_THAT(commands, HasSubstr("-120 50 NaN\nEOD\n$m1"));
  EXPECT_THAT(commands, HasSubstr("$m2 << EOD\n-140 60 0\n-130 60 0\n-120 60 4\n-140 50 0\n"
                                  "-130 50 -1\n-120 50 NaN\n"));
  EXPECT_THAT(commands, HasSubstr("set xrange [-145:-115]\nset yrange [45:65]"));
  EXPECT_THAT(commands, HasSubstr("set cbrange [1:7]"));   // of both
  EXPECT_THAT(commands, HasSubstr("set cbrange [-4:4]"));  // around zero
  EXPECT_THAT(commands, HasSubstr("\"K's\""));
}

// At 60 degrees a degree of longitude is half as long as one of latitude.
TEST(Maps, HaveTheShapeOfWhatTheyShow) {
  Maps world = small();
  world.latitudes = {45, -45};
  world.longitudes = {0, 180};
  const int flat = height_of(world, 1000);
  world.latitudes = {70, 50};
  world.longitudes = {0, 40};
  EXPECT_NEAR(height_of(world, 1000) - flat, 250 * (1.0 - 0.5), 1);
}

}  // namespace maps_test
}  // namespace parajoule::report

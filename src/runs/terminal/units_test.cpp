#include "runs/terminal/units.h"

#include <gtest/gtest.h>

namespace parajoule::terminal::units {
namespace units_test {

TEST(Units, AreTheLargestThatTheValueFills) {
  EXPECT_EQ(in(times, 59), "59.0 s");
  EXPECT_EQ(in(times, 60), "1.00 min");
  EXPECT_EQ(in(times, 2e-5), "0.0200 ms");
  EXPECT_EQ(in(watt_hours, 4.5e9), "1.25 MWh");
}

TEST(Units, HaveThreeDigitsAlsoAboveTheLargest) { EXPECT_EQ(in(hours, 3600 * 40449), "40400"); }

TEST(Units, OfAnIntervalAreThoseOfItsValue) {
  EXPECT_EQ(in(times, 3960, 3240, 4680), "1.10 h (0.900 to 1.30)");
}

TEST(Counts, HaveNoZerosAfterThePoint) {
  EXPECT_EQ(count_in_words(524288), "524288");
  EXPECT_EQ(count_in_words(8'030'261'248), "8.03 billion");
  EXPECT_EQ(count_in_words(1e12), "1 trillion");
}

}  // namespace units_test
}  // namespace parajoule::terminal::units

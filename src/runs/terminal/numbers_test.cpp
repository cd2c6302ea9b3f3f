#include "runs/terminal/numbers.h"

#include <gtest/gtest.h>

namespace parajoule::terminal {
namespace numbers_test {

TEST(Prefix, IsTheLargestThatTheValueFills) {
  EXPECT_EQ(prefix_of(1500).sign, "k");
  EXPECT_EQ(prefix_of(999.9).sign, "");
  EXPECT_EQ(prefix_of(-2e-4).sign, "µ");
  EXPECT_EQ(prefix_of(3e18).sign, "P");
}

TEST(Prefix, OfWhatIsRoundedUpIsTheNextOne) { EXPECT_EQ(prefix_of(999.9, 0.9995).factor, 1e3); }

TEST(Prefix, OfNothingIsNone) {
  EXPECT_EQ(prefix_of(0).factor, 1);
  EXPECT_EQ(prefix_of(1e-12).factor, 1);
}

}  // namespace numbers_test
}  // namespace parajoule::terminal

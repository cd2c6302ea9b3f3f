#include "runs/study/remaining.h"

#include <gtest/gtest.h>

namespace parajoule::study {
namespace remaining_test {

Cost cost(double seconds, double joules) { return {base::Seconds(seconds), base::Joules{joules}}; }

TEST(Remaining, IsUnknownBeforeTheFirstRun) { EXPECT_FALSE(remaining({{0}, {1}})); }

// Configuration 0 took 10 and 20 s, configuration 1 took 60 s: all 30 s on average.
TEST(Remaining, GoesByTheConfigurationAndElseByAll) {
  const auto left =
      remaining({{0, cost(10, 100)}, {0, cost(20, 300)}, {1, cost(60, 500)}, {0}, {1}, {2}, {2}});
  ASSERT_TRUE(left);
  EXPECT_DOUBLE_EQ(left->time.count(), 15 + 60 + 30 + 30);
  EXPECT_DOUBLE_EQ(left->energy.value, 200 + 500 + 300 + 300);
}

// Starting took 2 and 4 s; of the run that was done before nobody knows it.
TEST(Remaining, HoldsTheTimeToStart) {
  const auto left = remaining({{0, cost(10, 100), base::Seconds(2)},
                               {0, cost(10, 100), base::Seconds(4)},
                               {0, cost(10, 100)},
                               {0},
                               {1}});
  ASSERT_TRUE(left);
  EXPECT_DOUBLE_EQ(left->time.count(), 2 * (10 + 3));
  EXPECT_DOUBLE_EQ(left->energy.value, 200);
}

TEST(Remaining, IsNothingAtTheEnd) { EXPECT_EQ(remaining({{0, cost(10, 100)}})->time.count(), 0); }

}  // namespace remaining_test
}  // namespace parajoule::study

#include "training/train/pace.h"

#include <gtest/gtest.h>

namespace parajoule::train {
namespace pace_test {

constexpr Standing step{.samples = 64, .loss = 64 * 0.5, .wrong = 16, .seconds = 8};

TEST(Pace, OfSlowStepsIsThatAtWhichTheyWereTaken) {
  Pace pace;
  pace.add(step);
  EXPECT_EQ(pace.samples_per_second(), 0);
  pace.add(step);
  EXPECT_DOUBLE_EQ(pace.samples_per_second(), 8);
  pace.add(step);
  EXPECT_DOUBLE_EQ(pace.samples_per_second(), 8);
  EXPECT_DOUBLE_EQ(pace.time_for(640)->count(), 80);
  EXPECT_DOUBLE_EQ(pace.loss(), 0.5);
  EXPECT_DOUBLE_EQ(pace.top1_error(), 25);
}

TEST(Pace, ForgetsWhatWasLongerAgoThanFiveSeconds) {
  Pace pace;
  for (int second = 1; second <= 20; ++second)
    pace.add({.samples = second <= 10 ? 1000.0 : 10.0, .seconds = 1});
  EXPECT_DOUBLE_EQ(pace.samples_per_second(), 10);
}

}  // namespace pace_test
}  // namespace parajoule::train

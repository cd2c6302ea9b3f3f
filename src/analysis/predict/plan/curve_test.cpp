#include "analysis/predict/plan/curve.h"

#include <gtest/gtest.h>

namespace {
namespace curve_test {

using parajoule::plan::Curve;

// Expected values: scipy.interpolate.PchipInterpolator of SciPy 1.17.1.
TEST(Curve, IsThatOfSciPy) {
  const Curve curve({{1, 1}, {2, 3}, {4, 4}, {8, 4.5}, {9, 9}});
  EXPECT_NEAR(curve.at(1.5), 2.205357142857143, 1e-12);
  EXPECT_NEAR(curve.at(3), 3.6607142857142856, 1e-12);
  EXPECT_NEAR(curve.at(7), 4.293303571428571, 1e-12);
  EXPECT_NEAR(curve.at(8.25), 4.993359375000001, 1e-12);
  const Curve peak({{0, 0}, {1, 5}, {2, 1}});
  EXPECT_NEAR(peak.at(0.25), 2.1171875, 1e-12);
  EXPECT_NEAR(peak.at(1.75), 2.8203125, 1e-12);
}

TEST(Curve, HasNoWigglesBetweenPoints) {
  const Curve curve({{1, 0}, {2, 0}, {3, 10}, {4, 10}});
  double before = 0;
  for (int part = 64; part <= 4 * 64; ++part) {
    const double now = curve.at(part / 64.);
    EXPECT_GE(now, before);
    before = now;
  }
  EXPECT_EQ(before, 10);
}

TEST(Curve, OfTwoPointsIsALineAndOfOneAPoint) {
  const Curve line({{1, 1}, {3, 5}});
  EXPECT_DOUBLE_EQ(line.at(1.5), 2);
  const Curve point({{64, 0.25}});
  EXPECT_TRUE(point.reaches(64));
  EXPECT_FALSE(point.reaches(65));
  EXPECT_EQ(point.at(64), 0.25);
}

TEST(Curve, CountsDoublingsBetweenItsPoints) {
  const Curve curve({{16, 1}, {64, 2}, {128, 3}});
  EXPECT_EQ(curve.gap(64), 0);
  EXPECT_EQ(curve.gap(32), 2);
  EXPECT_EQ(curve.gap(100), 1);
}

}  // namespace curve_test
}  // namespace

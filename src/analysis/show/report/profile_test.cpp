// Oracles: sines, whose deviation, spectrum and filtered amplitude have formulas.

#include "analysis/show/report/profile.h"

#include <cmath>
#include <numbers>

#include <gtest/gtest.h>

#include "analysis/statistics/moments.h"

namespace parajoule::report {
namespace profile_test {

using base::Joules;
using base::Seconds;

/// 300 W and a sine of 100 W with this period, for 600 s, read every `spacing`.
Profiled sine(double period, double spacing, double window = 0) {
  Profiled run{.run = {},
               .of = "GPUs",
               .begin = Seconds(0),
               .end = Seconds(600),
               .energy = EnergyCurve({}),
               .window = Seconds(window),
               .spacing = Seconds(spacing)};
  const double turn = 2 * std::numbers::pi / period;
  // What a sensor that averages over `window` makes of a sine.
  const double left = window > 0 ? std::sin(turn * window / 2) / (turn * window / 2) : 1;
  std::vector<EnergyCurve::Moment> moments;
  for (int i = 0; i * spacing <= 600; ++i) {
    const double at = i * spacing;
    moments.push_back(
        {Seconds(at), Joules{300 * at + left * 100 / turn * (1 - std::cos(turn * at))}});
  }
  run.energy = EnergyCurve(std::move(moments));
  return run;
}

double deviation(const std::vector<double>& watts) { return *sample_of(watts)->deviation; }

TEST(Profile, ASensorThatShowsMomentsNeedsTenOfThemForAMean) {
  EXPECT_DOUBLE_EQ(least_window(sine(10, 0.1)).count(), 1);
  EXPECT_DOUBLE_EQ(least_window(sine(10, 0.1, 1)).count(), 1);
  Profiled counter = sine(10, 0.1);
  counter.counted = true;
  EXPECT_DOUBLE_EQ(least_window(counter).count(), 0.2);
}

TEST(Profile, OfOneDeviceIsTheSameByBothKindsOfSensorOverOneWindow) {
  const Profiled moments = sine(7, 0.1), means = sine(7, 0.1, 2);
  const double seen = deviation(watts_over(moments, Seconds(0.1))),
               averaged = deviation(watts_over(means, Seconds(0.1)));
  EXPECT_GT(seen, 1.1 * averaged);
  // A mean over 2 s leaves sin(x) / x of the sine, with x = pi 2 / 7.
  const double x = std::numbers::pi * 2 / 7;
  const double left = 100 / std::sqrt(2.0) * std::sin(x) / x;
  EXPECT_NEAR(deviation(watts_over(moments, Seconds(2))), left, 0.01 * left);
  EXPECT_NEAR(deviation(watts_over(means, Seconds(2))), left, 0.01 * left);
}

TEST(Profile, KeepsTheEnergyAndSharesItByDevices) {
  Profiled run = sine(50, 0.5);
  run.devices = 4;
  const auto watts = watts_over(run, Seconds(5));
  ASSERT_EQ(watts.size(), 120u);
  EXPECT_NEAR(sample_of(watts)->mean, 75, 1e-6);
}

TEST(Profile, ItsSpectrumHasThePeriodAndTheVariance) {
  const auto watts = watts_over(sine(8, 0.1), Seconds(1));
  const auto found = spectrum(watts, Seconds(1));
  ASSERT_TRUE(found);
  EXPECT_NEAR(found->strongest_period, 8, 0.3);
  double variance = 0;
  for (const double density : found->density)
    variance += density * density * (found->hertz[1] - found->hertz[0]);
  EXPECT_NEAR(std::sqrt(variance), deviation(watts), 0.05 * deviation(watts));
  EXPECT_FALSE(spectrum(std::vector<double>(31, 1.0), Seconds(1)));
}

TEST(Profile, HasAGapWhereNobodyMeasured) {
  // 100 W, but for the twenty seconds after the first forty.
  Profiled run = sine(10, 1);
  run.energy = EnergyCurve({{Seconds(0), Joules{0}},
                            {Seconds(40), Joules{4000}},
                            {Seconds(60), Joules{4000}, false},
                            {Seconds(600), Joules{58000}}});
  const auto watts = watts_over(run, Seconds(10));
  ASSERT_EQ(watts.size(), 60u);
  for (std::size_t i = 0; i < watts.size(); ++i)
    if (i == 4 || i == 5)
      EXPECT_TRUE(std::isnan(watts[i])) << i;
    else
      EXPECT_NEAR(watts[i], 100, 1e-9) << i;
}

TEST(Profile, CountsDips) {
  EXPECT_EQ(dips(std::vector<double>{300, 100, 90, 300, 160, 100, 300}, 150), 2);
  EXPECT_EQ(dips(std::vector<double>{100, 100, 300}, 150), 0);
}

}  // namespace profile_test
}  // namespace parajoule::report

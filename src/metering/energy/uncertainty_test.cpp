// How sure energies are.

#include <algorithm>
#include <cmath>

#include <gtest/gtest.h>

#include "base/seed.h"
#include "metering/energy/account.h"
#include "metering/testing/made_up_reading.h"
#include "metering/testing/made_up_series.h"

namespace parajoule::energy {
namespace uncertainty_test {

using base::Joules;
using base::Seconds;
using Measured = Total<Label::measured>;

Span from(double begin, double end) { return {Seconds(begin), Seconds(end)}; }

TEST(Uncertainty, IsNeverNothing) {
  // A log that tells neither a bias nor a step.
  for (const char* kind : {"cpu", "gpu", "memory", "platform", "node", "outlet", "sensor"}) {
    Description told = described("x", Quantity::power);
    told.device_kind = kind;
    const auto account =
        energy::account(follow(told, 10, 10, [](double) { return 100; }), from(0, 10));
    EXPECT_GE(account.uncertainty.whole().value, 0.05 * 1000) << kind;
  }
}

TEST(Uncertainty, HasTheRoundingOfWhatWasTold) {
  Description whole_watts = described("x", Quantity::power);
  whole_watts.resolution = 1;
  const auto account =
      energy::account(follow(whole_watts, 10, 10, [](double) { return 60; }), from(0, 10));
  EXPECT_GE(account.uncertainty.resolution.value, 0.5 * 10) << "60 W are 59.5 W to 60.5 W";
  EXPECT_LE(account.uncertainty.resolution.value, 0.6 * 10);
}

TEST(Uncertainty, OfTheSensorsTypeAddsUpAndOfEachSourceAddsAsSquares) {
  Measured total;
  for (int i = 0; i < 64; ++i)
    total.add(Joules{100}, {.resolution = Joules{3}, .bias = Joules{5}}, "gpu");
  EXPECT_NEAR(total.uncertainty().bias.value, 64 * 5, 1e-9);
  EXPECT_NEAR(total.uncertainty().resolution.value, 8 * 3, 1e-9);
  total.add(Joules{100}, {.resolution = Joules{0}, .bias = Joules{240}}, "cpu");
  EXPECT_NEAR(total.uncertainty().bias.value, 400, 1e-9);
  EXPECT_NEAR(total.uncertainty().whole().value, std::hypot(400, 24), 1e-9);
}

/// GPUs with a bias common to all, and noise of their own.
std::vector<Series> noisy_gpus(base::Stream& random, int count) {
  Description gpu = described("", Quantity::power);
  gpu.bias_relative = 0.057;
  const double bias = 1 + 0.057 / 1.96 * random.normal();
  std::vector<Series> series;
  for (int i = 0; i < count; ++i) {
    gpu.device = "GPU " + std::to_string(i);
    series.push_back(follow(gpu, 4, 10, [&](double) { return bias * 300 + 60 * random.normal(); }));
  }
  return series;
}

TEST(Uncertainty, HoldsTheTruthInNineteenOfTwentyTrials) {
  constexpr int trials = 2000;
  base::Stream random{11};
  for (int count : {1, 8, 64}) {
    int held = 0;
    double bias = 0;
    for (int trial = 0; trial < trials; ++trial) {
      const auto total = *account(noisy_gpus(random, count), from(0, 4)).totals.measured;
      const double error = total.energy().value - count * 300 * 4;
      held += std::abs(error) <= total.uncertainty().whole().value;
      bias = total.uncertainty().bias.value;
    }
    EXPECT_GE(held, 0.93 * trials) << count << " GPUs";
    EXPECT_LE(held, 0.97 * trials) << count << " GPUs";
    EXPECT_NEAR(bias, 0.057 * count * 1200, 0.2 * 0.057 * count * 1200);
  }
}

TEST(Uncertainty, OfACounterHoldsTheTruthWhateverItsPhase) {
  constexpr int trials = 2000;
  base::Stream random{12};
  int held = 0;
  Description coarse = described("x", Quantity::energy);
  coarse.update_period = Seconds(0.1);
  for (int trial = 0; trial < trials; ++trial) {
    // 200 W, shown anew every 0.1 s at a phase of its own, read at moments of our own.
    const double phase = random.uniform(0, 0.1);
    Series series{coarse, {}};
    double now = 0;
    while (now < 3) {
      series.rows.push_back(
          {0, Seconds(now), 200 * (std::floor((now - phase) / 0.1) * 0.1 + phase) + 1000});
      now += random.uniform(0.02, 0.1);
    }
    const double begin = random.uniform(0.3, 1), end = random.uniform(1.5, 2.5);
    const auto account = energy::account(series, from(begin, end));
    const double error = account.energy->value - 200 * (end - begin);
    held += std::abs(error) <= account.uncertainty.resolution.value;
  }
  EXPECT_GE(held, 0.93 * trials);
}

}  // namespace uncertainty_test
}  // namespace parajoule::energy

#include "metering/saving/controller.h"

#include <gtest/gtest.h>

#include "metering/testing/replayed_job.h"

namespace parajoule::saving::controller_test {

/// The GPU draws its limit, and a step takes 1 + linear d + d^2.
replay::Curve curve(double linear = 0) {
  replay::Curve curve;
  for (int percent = 0; percent <= 60; percent += 2) {
    const double depth = percent / 100.0;
    curve.depths.push_back(depth);
    curve.times.push_back(1 + linear * depth + depth * depth);
    curve.powers.push_back(1 - depth);
  }
  return curve;
}

replay::Curve flat() { return {{0, 0.6}, {1, 1}, {0.3, 0.3}}; }

struct Outcome {
  double slowdown, saved, lowered_share = 0;
  Estimate claim, claimed_slowdown;
  std::vector<double> limits;  ///< of the last lowered window

  explicit Outcome(const replay::Scenario& scenario) {
    const replay::World world(scenario);
    const replay::Job plain = untouched(world);
    const replay::Controlled run(world, 0.05);
    slowdown = run.job.seconds / plain.seconds - 1;
    saved = 1 - run.job.joules / plain.joules;
    claim = saving_of(run.rounds, Cost::measured, run.job.joules);
    claimed_slowdown = slowdown_of(run.rounds, run.job.seconds);
    for (const Round& round : run.rounds)
      for (const Window& window : round) {
        if (!window.lowered) continue;
        lowered_share += window.spent(Cost::seconds) / run.job.seconds;
        limits = window.nodes[0].limits;
      }
  }
};

// At 5 %, the depth is 0.22, so the best saving is 1 - 1.05 (0.78 + 0.4) / 1.4 = 11.5 %.
TEST(Controller, SavesMostOfWhatTheSlowdownAllows) {
  for (const double step : {0.2, 12.0}) {
    const Outcome run({.curves = {curve()}, .seconds = 3600 + 2000 * step, .step = step});
    EXPECT_LE(run.slowdown, 0.05);
    EXPECT_GT(run.saved, 0.08);
    EXPECT_LE(run.claim.low, run.saved);
    EXPECT_GE(run.claim.high, run.saved);
  }
}

TEST(Controller, CountsTheStepsThatFrequentPausesCutOff) {
  for (const double epoch : {20, 40}) {
    const Outcome run({.curves = {curve()}, .seconds = 3600, .epoch = epoch});
    EXPECT_LE(run.slowdown, 0.05);
    EXPECT_NEAR(run.claimed_slowdown.value / run.slowdown, 1, 0.05);
    EXPECT_LE(run.claim.low, run.saved);
    EXPECT_GE(run.claim.high, run.saved);
  }
}

TEST(Controller, KeepsTheBoundWheneverTheRunEnds) {
  for (std::uint32_t seed = 1; seed <= 12; ++seed)
    EXPECT_LE(Outcome({.curves = {curve(0.4)}, .seconds = 40.0 * seed, .seed = seed}).slowdown,
              0.05);
}

TEST(Controller, SlowsFirstTheGpusThatWait) {
  const Outcome run({.curves = {curve()}, .slow_rank = 1.2, .seconds = 80});
  EXPECT_GT(run.limits.at(0), 0.98);
  EXPECT_LT(run.limits.at(1), 0.8);
}

TEST(Controller, CountsTheHost) {
  EXPECT_GT(Outcome({.curves = {curve(0.5)}, .seconds = 1800, .host = 0}).slowdown, 0.035);
  const Outcome run({.curves = {curve(0.5)}, .seconds = 1800, .host = 4});
  EXPECT_LT(run.slowdown, 0.01);
  EXPECT_GT(run.saved, -0.005);
}

TEST(Controller, GoesBackWhereNothingCanBeSaved) {
  const Outcome run({.curves = {flat()}});
  EXPECT_LT(run.lowered_share, 0.35);
  EXPECT_FALSE(is_proven(run.claim));
}

TEST(Controller, FollowsAChangeOfWorkload) {
  const Outcome run({.curves = {flat(), curve(), curve(0.3)}, .seconds = 5400});
  EXPECT_LE(run.slowdown, 0.05);
  EXPECT_GT(run.saved, 0.05);
}

TEST(Controller, KeepsTheBoundInAPipeline) {
  const Outcome run({.curves = {curve()}, .slow_rank = 1.4, .seconds = 1800, .filling = 1});
  EXPECT_LE(run.slowdown, 0.05);
  EXPECT_GT(run.saved, 0.02);
}

}  // namespace parajoule::saving::controller_test

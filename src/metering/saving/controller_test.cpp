#include "metering/saving/controller.h"

#include <gtest/gtest.h>

#include "metering/saving/verdict.h"
#include "metering/testing/random_jobs.h"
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
  Verdict verdict;
  std::vector<double> limits;  ///< of the last lowered window

  explicit Outcome(const replay::Scenario& scenario) {
    const replay::World world(scenario);
    const replay::Job plain = untouched(world);
    const replay::Controlled run(world, 0.05);
    slowdown = run.job.seconds / plain.seconds - 1;
    saved = 1 - run.job.joules() / plain.joules();
    claim = saving_of(run.rounds, Cost::measured, run.job.joules());
    verdict = verdict_of(sums_of(run.rounds), claim);
    claimed_slowdown = slowdown_of(run.rounds, run.job.seconds);
    for (const Round& round : run.rounds)
      for (const Window& window : round) {
        if (!window.lowered) continue;
        lowered_share += window.spent(Cost::seconds) / run.job.seconds;
        limits = window.nodes[0].limits;
      }
  }

  bool is_claim_true() const {
    return claim.low <= saved && saved <= claim.high && claimed_slowdown.low <= slowdown + 5e-4 &&
           slowdown - 5e-4 <= claimed_slowdown.high;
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

TEST(Controller, MeasuresFrequentEvaluations) {
  for (const double every : {20, 40}) {
    const Outcome run({.curves = {curve()}, .seconds = 3600, .evaluation = {every, every / 20}});
    EXPECT_LE(run.slowdown, 0.05);
    EXPECT_NEAR(run.claimed_slowdown.value / run.slowdown, 1, 0.05);
    EXPECT_TRUE(run.is_claim_true());
  }
}

TEST(Controller, KeepsTheBoundIfOnlyEvaluationsAreSlowed) {
  for (const double every : {22, 200, 900}) {
    const Outcome run({.curves = {flat()},
                       .seconds = 3600,
                       .step = 1.4,
                       .evaluation = {every, 5 + every / 20, curve(0.3)}});
    EXPECT_LE(run.slowdown, 0.05);
    EXPECT_TRUE(run.is_claim_true()) << every;
  }
}

// The best fixed limit saves 11.5 % of a steady job.
TEST(Controller, SavesOnEveryKindOfJob) {
  constexpr std::uint32_t jobs = 3;
  int false_claims = 0;
  for (std::size_t kind = 0; kind < replay::kind_names.size(); ++kind) {
    double saved = 0;
    for (std::uint32_t seed = 0; seed < jobs; ++seed) {
      replay::Scenario scenario =
          replay::RandomJob(replay::Kind(kind), curve(), curve(0.05), 100 * seed + kind).scenario;
      scenario.seconds = std::min(7200.0, 1000 + 2000 * scenario.step);
      const Outcome run(scenario);
      EXPECT_LE(run.slowdown, 0.05) << replay::kind_names[kind];
      EXPECT_NE(run.verdict, Verdict::does_not_pay) << replay::kind_names[kind];
      false_claims += int(!run.is_claim_true());
      saved += run.saved / jobs;
    }
    EXPECT_GT(saved, 0.05) << replay::kind_names[kind];
  }
  EXPECT_LE(false_claims, 3);
}

TEST(Controller, CannotTellYetInAShortNoisyRun) {
  const Outcome run({.curves = {curve(0.3)},
                     .seconds = 300,
                     .step = 4,
                     .lengths = {.spread = 0.1, .are_shared = true, .are_told = false}});
  EXPECT_EQ(run.verdict, Verdict::undecided);
}

TEST(Controller, TriesTheLowestLimitsBeforeItGivesUp) {
  const Outcome run({.curves = {{{0, 0.3, 0.4, 0.5}, {1, 1, 1.015, 1.02}, {0.5, 0.5, 0.5, 0.42}}}});
  EXPECT_GT(run.saved, 0.04);
}

TEST(Controller, KeepsTheBoundWheneverTheRunEnds) {
  for (std::uint32_t seed = 1; seed <= 12; ++seed)
    EXPECT_LE(Outcome({.curves = {curve(0.4)}, .seconds = 40.0 * seed, .seed = seed}).slowdown,
              0.05);
}

TEST(Controller, SlowsFirstTheGpusThatWait) {
  const Outcome run({.curves = {curve()}, .seconds = 80, .slow_rank = 1.2});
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
  EXPECT_EQ(run.verdict, Verdict::does_not_pay);
}

TEST(Controller, FollowsAChangeOfWorkload) {
  const Outcome run({.curves = {flat(), curve(), curve(0.3)}, .seconds = 5400});
  EXPECT_LE(run.slowdown, 0.05);
  EXPECT_GT(run.saved, 0.05);
}

TEST(Controller, KeepsTheBoundInAPipeline) {
  const Outcome run({.curves = {curve()}, .seconds = 1800, .slow_rank = 1.4, .filling = 1});
  EXPECT_LE(run.slowdown, 0.05);
  EXPECT_GT(run.saved, 0.02);
}

}  // namespace parajoule::saving::controller_test

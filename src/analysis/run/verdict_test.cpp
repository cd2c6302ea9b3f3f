#include "analysis/run/verdict.h"

#include <algorithm>

#include <gtest/gtest.h>

#include "analysis/testing/made_up_job.h"
#include "analysis/testing/made_up_program.h"
#include "analysis/testing/made_up_training.h"
#include "metering/testing/test_record.h"

namespace parajoule::run::verdict_test {

constexpr energy::Label measured = energy::Label::measured;

Work work_of(const MadeUpTraining& training, Basis basis = Basis::by_size) {
  base::Stream chance{1};
  return run_training(training, chance, basis).job.work().value();
}

double joules_per_token(const Work& work) { return work.cost_per(WorkUnit::token).measured.value; }

Verdict verdict_of(const MadeUpTraining& first, const MadeUpTraining& second) {
  return verdict_on({{work_of(first)}}, {{work_of(second)}}, measured).value();
}

double true_percent(const MadeUpTraining& first, const MadeUpTraining& second) {
  return 100 * (second.joules_per_token() / first.joules_per_token() - 1);
}

TEST(Work, CostsTheSameWhereverARunEnds) {
  for (const Basis basis : {Basis::every_row, Basis::overview})
    for (const int steps : {21, 39, 40, 41, 3000}) {
      const MadeUpTraining training{.steps = steps,
                                    .padding = 0.5,
                                    .warm_up_seconds = 9,
                                    .evaluation = {20, 8, true},
                                    .checkpoint = {15, 3}};
      EXPECT_NEAR(joules_per_token(work_of(training, basis)) / training.joules_per_token(), 1, 0.02)
          << steps;
    }
}

TEST(Work, HasTheStartAndAFinalEvaluationOnce) {
  const MadeUpTraining training{.start_seconds = 30, .evaluation = {0, 8, true}};
  const Work work = work_of(training);
  EXPECT_NEAR(joules_per_token(work) / training.joules_per_token(), 1, 0.001);
  EXPECT_NEAR(work.once.time.count(), 30 + 8 + 1, 1e-6);
  EXPECT_NEAR(work.once.measured.value, 31 * 70 + 8 * 200, 5);
}

TEST(Work, HasRegularPausesInProportionToTheSteps) {
  EXPECT_EQ(work_of({.steps = 39, .checkpoint = {20, 3}}).recurring.periods[1], 20);
  const MadeUpJob job{.ranks = 4, .cause = "evaluation", .culprit = 0, .steps = 60};
  const store::TemporaryFolder folder;
  const auto run = load_run(write_job(folder.path(), job));
  const Work work = run.job.work().value();
  // The job evaluates after 12, 24, 36 and 48 of its 60 steps.
  for (const Activity activity : {Activity::evaluation, Activity::wait_evaluation})
    EXPECT_NEAR(
        work.recurring.activities[activity].measured / run.training->whole[activity].measured,
        5.0 / 4, 1e-6);
}

TEST(Work, OfASampleGivesTheCostOfALongerRun) {
  MadeUpTraining training{
      .steps = 50, .start_seconds = 40, .warm_up_seconds = 9, .evaluation = {20, 8, true}};
  const Work sample = work_of(training);
  training.steps = 510;
  base::Stream chance{1};
  const Cost whole = run_training(training, chance).cost();
  const Cost projected = projected_cost(sample, WorkUnit::step, 510);
  EXPECT_NEAR(projected.measured / whole.measured, 1, 0.001);
  EXPECT_NEAR(projected.time / whole.time, 1, 0.001);
  EXPECT_EQ(pauses_never_seen({&sample, 1}, WorkUnit::step, 510),
            std::vector{Activity::checkpoint});
  EXPECT_TRUE(pauses_never_seen({&sample, 1}, WorkUnit::step, 50).empty());
}

TEST(VerdictOnWork, CountsNoPaddingAsWork) {
  const MadeUpTraining before{.padding = 0.75}, after{.padding = 0.05};
  const Verdict verdict = verdict_of(before, after);
  EXPECT_NEAR(verdict.energy.percent, true_percent(before, after), 0.1);
  EXPECT_EQ(verdict.causes.at(0).key, "padding");
  EXPECT_NEAR(verdict.causes.at(0).points, verdict.energy.percent, 0.1);
  EXPECT_FALSE(verdict.is_certain()) << "one run of each";
}

TEST(VerdictOnWork, HasCausesThatAddUp) {
  const MadeUpTraining before{.steps = 30, .padding = 0.3, .evaluation = {5, 4}};
  const MadeUpTraining after{.steps = 90, .batch = 16, .data_wait_seconds = 0.3};
  const Verdict verdict = verdict_of(before, after);
  EXPECT_NEAR(verdict.energy.percent, true_percent(before, after), 0.1);
  double points = 0;
  std::vector<std::string_view> keys;
  for (const Cause& cause : verdict.causes) {
    points += cause.points;
    if (std::abs(cause.points) > 1) keys.push_back(cause.key);
  }
  EXPECT_NEAR(points, verdict.energy.percent, 1e-9);
  EXPECT_EQ(keys, (std::vector<std::string_view>{"evaluation", "padding", "data_wait"}));
  ASSERT_EQ(verdict.unseen.size(), 1U);
  EXPECT_FALSE(verdict.unseen[0].is_left_out);
}

TEST(VerdictOnWork, TakesNoShortRunForASaving) {
  const MadeUpTraining whole{.steps = 100, .evaluation = {30, 20}};
  MadeUpTraining sample = whole;
  sample.steps = 30;
  const Verdict verdict = verdict_of(whole, sample);
  EXPECT_NEAR(verdict.energy.percent, 0, 0.1);
  ASSERT_EQ(verdict.unseen.size(), 1U);
  EXPECT_TRUE(verdict.unseen[0].is_left_out);
  EXPECT_EQ(verdict.unseen[0].version, 1U);
}

TEST(VerdictOnWork, HasAllCompilationOfARecompilingSampleButOnlyOnceInTheWholeJob) {
  const auto compiled = [](int compilations) {
    MadeUpProgram program{
        .facts = {{"compilations", fmt::to_string(compilations)},
                  {"recompilation_seconds", fmt::to_string(5 * (compilations - 1))}}};
    for (int step = 0; step < compilations; ++step)
      program.before_steps[step] = {{"compilation", 5}};
    const store::TemporaryFolder folder;
    return VersionRuns{{load_run(program.write(folder.path())).job.work().value()}};
  };
  const VersionRuns before = compiled(7), after = compiled(2);
  const Verdict verdict = verdict_on(before, after, measured).value();
  EXPECT_NEAR(verdict.energy.percent, 100 * (40.0 / 65 - 1), 0.1);  // The steps take 30 s.
  VersionRuns longer = before;
  Work& run = longer.runs.front();
  const Cost compilation = std::exchange(run.recurring.activities[Activity::compilation], {});
  run.recurring.activities += Attribution(run.recurring.activities);
  run.recurring.activities[Activity::compilation] = compilation;
  for (double* count : {&run.steps, &run.samples, &run.tokens}) *count *= 2;
  EXPECT_NEAR(verdict_on(before, longer, measured).value().energy.percent, 0, 0.1);
  EXPECT_EQ(verdict.causes.at(0).key, "recompilation");
  const Change job =
      verdict_on(before, after, measured, JobLength{1e4, WorkUnit::step}).value().energy;
  EXPECT_NEAR(job.first - job.second, 5 * 5 * 100, 1);
}

TEST(VerdictOnWork, CountsTheWarmUpOfTheFirstEvaluationOnce) {
  const auto evaluated = [](double first_seconds) {
    MadeUpProgram program;
    for (const int step : {25, 50, 75})
      program.before_steps[step] = {{"evaluation", step == 25 ? first_seconds : 2}};
    const store::TemporaryFolder folder;
    return VersionRuns{{load_run(program.write(folder.path())).job.work().value()}};
  };
  EXPECT_NEAR(verdict_on(evaluated(2), evaluated(9), measured).value().energy.percent, 0, 0.1);
  EXPECT_GT(verdict_on(evaluated(2), evaluated(2.4), measured).value().energy.percent, 1);
}

TEST(VerdictOnWork, TakesNoPauseForScatter) {
  const MadeUpTraining training{.evaluation = {20, 30}};
  const Change::Interval interval = verdict_of(training, training).energy.interval.value();
  EXPECT_LT(interval.high - interval.low, 0.1);
}

TEST(VerdictOnWork, NeedsTheEnergyOfItsLabel) {
  EXPECT_FALSE(verdict_on({{work_of({})}}, {{work_of({})}}, energy::Label::modelled));
}

MadeUpTraining::Pause random_pause(base::Stream& chance) {
  return {.period = chance.below(3) == 0 ? 0 : 5 + int(chance.below(15)),
          .seconds = chance.uniform(0.5, 6),
          .ends_run = chance.below(2) == 0};
}

MadeUpTraining random_training(base::Stream& chance) {
  return {.batch = 8 << chance.below(4),
          .padding = chance.below(2) == 0 ? 0 : chance.uniform(0.05, 0.8),
          .seconds_per_place = chance.uniform(5e-5, 2e-4),
          .data_wait_seconds = chance.uniform(0.01, 0.2),
          .evaluation = random_pause(chance),
          .checkpoint = random_pause(chance),
          .step_scatter = chance.uniform(0.02, 0.15),
          .run_scatter = chance.uniform(0.005, 0.04)};
}

/// At least one setting changes.
MadeUpTraining changed_training(const MadeUpTraining& first, base::Stream& chance) {
  MadeUpTraining second = first;
  while (second.joules_per_token() == first.joules_per_token()) {
    const MadeUpTraining other = random_training(chance);
    if (chance.below(3) == 0) second.batch = other.batch;
    if (chance.below(3) == 0) second.padding = other.padding;
    if (chance.below(3) == 0) second.evaluation = other.evaluation;
    if (chance.below(3) == 0) second.checkpoint = other.checkpoint;
    if (chance.below(3) == 0) second.seconds_per_place *= chance.uniform(0.8, 1.2);
  }
  return second;
}

/// Each run has its own length and start.
VersionRuns random_runs(MadeUpTraining training, int count, base::Stream& chance) {
  VersionRuns version;
  for (int run = 0; run < count; ++run) {
    training.steps = 22 + int(chance.below(50));
    training.start_seconds = chance.uniform(2, 60);
    training.warm_up_seconds = chance.uniform(0, 5);
    version.runs.push_back(run_training(training, chance).job.work().value());
  }
  return version;
}

TEST(VerdictOnWork, HoldsInSeededPairs) {
  constexpr int pairs = 500;
  int wrong = 0, repeated = 0, covered = 0, equal = 0, called_different = 0, large = 0, found = 0;
  for (std::uint64_t seed = 0; seed < pairs; ++seed) {
    base::Stream chance{3, seed};
    const bool is_equal = seed % 4 == 0;
    const MadeUpTraining first = random_training(chance);
    const MadeUpTraining second = is_equal ? first : changed_training(first, chance);
    const int runs = 1 + int(chance.below(4));
    VersionRuns before = random_runs(first, runs, chance);
    const Verdict verdict =
        verdict_on(std::move(before), random_runs(second, runs, chance), measured).value();
    const double truth = true_percent(first, second);
    wrong += verdict.is_certain() && truth * verdict.energy.percent < 0 ? 1 : 0;
    if (!verdict.is_repeated()) continue;
    const auto [low, high] = verdict.energy.interval.value();
    ++repeated;
    covered += low <= truth && truth <= high ? 1 : 0;
    equal += is_equal ? 1 : 0;
    called_different += is_equal && verdict.is_certain() ? 1 : 0;
    if (std::abs(truth) < 20 || runs < 3) continue;
    ++large;
    found += verdict.is_certain() ? 1 : 0;
  }
  fmt::print(
      "{} wrong signs; with repeats, {} of {} intervals hold, {} of {} equal pairs are called "
      "different, and {} of {} large changes are found\n",
      wrong, covered, repeated, called_different, equal, found, large);
  EXPECT_EQ(wrong, 0);
  EXPECT_GE(100 * covered, 90 * repeated);
  EXPECT_LE(100 * called_different, 5 * equal);
  EXPECT_GE(100 * found, 90 * large) << "Wide intervals alone must not pass.";
}

}  // namespace parajoule::run::verdict_test

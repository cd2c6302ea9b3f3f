#include "metering/saving/work_model.h"

#include <cmath>
#include <functional>
#include <random>

#include <gtest/gtest.h>

namespace parajoule::saving::work_model_test {

/// The function gives each step its seconds and its size.
std::vector<NodeStep> steps_of(int count, const std::function<NodeStep(int)>& step_at) {
  std::vector<NodeStep> steps;
  double now = 0;
  for (int number = 0; number < count; ++number) {
    NodeStep& step = steps.emplace_back(step_at(number));
    step.number = number;
    step.end = now += step.seconds;
  }
  return steps;
}

std::size_t cycle_in(int count, const std::function<double(int)>& seconds_at) {
  const auto step_at = [&](int number) { return NodeStep{.seconds = seconds_at(number)}; };
  return WorkModel().refitted(steps_of(count, step_at), 1).cycle();
}

TEST(WorkModel, ExplainsStepsByTheirTokensAlsoWithAttentionAndPauses) {
  const auto seconds_for = [](double tokens) { return 0.1 + tokens / 1e4 + tokens * tokens / 5e8; };
  const auto steps = steps_of(200, [&](int number) {
    const double tokens = 4000 + 100 * (number * 37 % 101);
    return NodeStep{.seconds = seconds_for(tokens) + (number == 7 || number == 130 ? 30 : 0),
                    .size = tokens};
  });
  const WorkModel model = WorkModel().refitted(steps, 1);
  EXPECT_EQ(model.cycle(), 1);
  EXPECT_LT(model.noise(), 0.002);
  EXPECT_NEAR(model.longest_step(), seconds_for(14'000), 1e-9);
  for (const double tokens : {4000, 9000, 14'000})
    EXPECT_NEAR(model.work({.size = tokens}) * model.seconds_per_work() / seconds_for(tokens), 1,
                0.003);
}

TEST(WorkModel, BelievesNoSizeFarBeyondThoseThatItHasSeen) {
  const auto steps = steps_of(200, [](int number) {
    const double tokens = 100 + number * 37 % 21;
    return NodeStep{.seconds = tokens / 500, .size = tokens};
  });
  const WorkModel model = WorkModel().refitted(steps, 1);
  EXPECT_LT(model.work({.size = 1e5}) / model.work({.size = 120}), 2.1);
}

TEST(WorkModel, KeepsItsUnitWhenTheStepsHaveOtherSizes) {
  const auto from = [](double first) {
    return steps_of(40, [=](int number) {
      return NodeStep{.seconds = (first + number) / 100, .size = first + number};
    });
  };
  const WorkModel first = WorkModel().refitted(from(100), 1), second = first.refitted(from(200), 1);
  EXPECT_NEAR(second.seconds_per_work() / first.seconds_per_work(), 1, 0.02);
}

TEST(WorkModel, FindsCyclesAfterTwoOfThem) {
  EXPECT_EQ(cycle_in(8, [](int number) { return number % 4 == 0 ? 10 : 2; }), 4);
  EXPECT_EQ(cycle_in(34, [](int number) { return number % 16 == 0 ? 6.4 : 1.4; }), 16);
  EXPECT_EQ(cycle_in(100, [](int number) { return 0.7 - 0.01 * (number % 50); }), 50);
  EXPECT_EQ(cycle_in(400, [](int number) { return number % 4 == 0 ? 10 : 2; }), 4);
}

TEST(WorkModel, TakesALongCycleOnlyForAHeavyEvaluation) {
  EXPECT_EQ(cycle_in(700, [](int number) { return number % 200 == 0 ? 60 : 1; }), 200);
  EXPECT_EQ(cycle_in(700, [](int number) { return number % 200 == 0 ? 10 : 1; }), 1);
}

TEST(WorkModel, TakesTwoDifferentPausesForNoCycle) {
  EXPECT_EQ(cycle_in(62, [](int number) { return number == 30 ? 22 : number == 61 ? 60 : 1; }), 1);
}

TEST(WorkModel, SeldomFindsACycleInNoiseAndMeasuresThat) {
  int cycles = 0;
  for (unsigned seed = 0; seed < 100; ++seed) {
    std::mt19937 random(seed);
    std::lognormal_distribution seconds(0.0, 0.1);
    const auto steps =
        steps_of(10 + 3 * int(seed), [&](int) { return NodeStep{.seconds = seconds(random)}; });
    const WorkModel model = WorkModel().refitted(steps, 1);
    cycles += int(model.cycle() > 1);
    if (seed > 50) {
      EXPECT_NEAR(model.noise(), 0.1, 0.03);
    }
  }
  EXPECT_LE(cycles, 2);
}

}  // namespace parajoule::saving::work_model_test

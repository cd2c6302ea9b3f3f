#include "analysis/predict/plan/choices.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/testing/near.h"

namespace {
namespace choices_test {

using namespace parajoule;
using plan::Choice;
using plan::expect_near;
using plan::Explored;
using plan::Method;
using plan::Model;
using plan::Question;
using plan::Value;

struct Expected {
  int nodes;
  std::int64_t batch;
  std::optional<double> cap;
  bool sure;
  Value seconds;
  Value joules;
};

void expect(const std::vector<Choice>& choices, const std::vector<Expected>& expected) {
  ASSERT_EQ(choices.size(), expected.size());
  for (std::size_t i = 0; i < choices.size(); ++i) {
    SCOPED_TRACE(i);
    EXPECT_EQ(choices[i].setup.nodes, expected[i].nodes);
    EXPECT_EQ(choices[i].setup.batch, expected[i].batch);
    EXPECT_EQ(choices[i].setup.cap, expected[i].cap);
    EXPECT_EQ(choices[i].sure, expected[i].sure);
    expect_near(choices[i].seconds, expected[i].seconds);
    expect_near(choices[i].joules, expected[i].joules);
  }
}

// The expected numbers are those of an implementation in Python by other hands, except the bounds
// of the run with a cap at a smaller batch than the pilot's.

/// A made-up machine.
std::vector<Method> made_up() {
  return {{.name = "synchronous",
           .model = Model({.devices = 4,
                           .waiting = {455},
                           .full = {{64, {base::Seconds(0.16), {1265}}},
                                    {128, {base::Seconds(0.31), {1150}}},
                                    {256, {base::Seconds(0.61), {1100}}}},
                           .nodes = 2,
                           .wide = {{128, base::Seconds(0.318)}},
                           .caps = {{300, {{128, {base::Seconds(0.33), {980}}}}}}}),
           .beside = {.once = {{60, 60, 60}, Value{60, 60, 60}.times(455)}}}};
}

Question large_run() {
  return {.samples = 128'116'700,
          .nodes = {1, 2, 4, 8, 16, 32, 64},
          .batches = {64, 96, 128, 256},
          .limits = {.deadline = base::Seconds(12 * 3600), .global_batch = 8192}};
}

TEST(Choices, HaveWholeGroups) {
  std::vector<Method> methods = made_up();
  methods[0].group_size = 8;
  const Explored all = plan::explore(methods, {.samples = 1e6, .nodes = {1, 2, 3, 4}});
  std::set<std::int64_t> devices;
  for (const Choice& choice : all.choices) devices.insert(choice.devices);
  EXPECT_THAT(devices, testing::ElementsAre(8, 16));
  EXPECT_THAT(all.nodes_without_whole_groups, testing::ElementsAre(1, 3));
}

// The largest pilot runs have a global batch of 1024.
TEST(Choices, RecommendNoLargerGlobalBatchThanThatOfThePilotRuns) {
  Question question = large_run();
  question.limits.global_batch = plan::Limits().global_batch;
  const auto rows = plan::shortlist(plan::explore(made_up(), question).choices, 7, question.limits);
  for (const Choice& row : rows) EXPECT_EQ(row.is_tested, row.global_batch() <= 1024);
  EXPECT_EQ(rows.front().setup.nodes, 64);
  EXPECT_EQ(rows.at(plan::best(rows, question.limits).value()).global_batch(), 1024);
}

TEST(Choices, AreWorthTheirTime) {
  const Explored all = plan::explore(made_up(), large_run());
  const auto choices = plan::worth_it(all.choices, large_run().limits);
  expect(choices, {{32,
                    64,
                    {},
                    true,
                    {2866.539377, 2619.358757, 3702.682214},
                    {106599021.331732, 100360111.927667, 120068000.903249}},
                   {32,
                    64,
                    300,
                    true,
                    // The lower bounds are those of a cap that hardly binds: 0.33 s / 2, less 5 %.
                    {3037.891387, 2630.394866, 3960.931855},
                    {97338115.727259, 87588333.432697, 113206729.306981}},
                   {16,
                    128,
                    {},
                    true,
                    {5277.056721, 4873.699964, 6600.322574},
                    {92331180.931901, 87012447.262152, 103173374.909027}},
                   {16,
                    128,
                    300,
                    true,
                    {5604.144917, 5175.499335, 7010.374146},
                    {84152254.996597, 79057070.880925, 95368854.410534}},
                   {8,
                    256,
                    300,
                    true,
                    {10665.584701, 9817.283785, 12904.981131},
                    {78015708.442199, 72189582.737326, 87869808.687116}}});
  EXPECT_EQ(plan::best(choices, large_run().limits), 4);
}

// Published runs of ResNet-50 on a V100 (published/zeus_batch_cap.csv).
TEST(Choices, AreThoseOfAPublishedBoard) {
  constexpr double samples = 1'281'167;
  const auto step = [](double epoch_seconds, double watts, std::int64_t batch) {
    return plan::MeasuredStep{base::Seconds(epoch_seconds * double(batch) / samples), {watts}};
  };
  plan::Pilots pilots{.waiting = {38},
                      .full = {{16, step(4610.753, 223.185, 16)},
                               {64, step(3754.323, 222.898, 64)},
                               {360, step(3519.497, 217.537, 360)}}};
  pilots.caps = {
      {225, {{64, step(3836.650, 207.162, 64)}}}, {200, {{64, step(3937.103, 185.564, 64)}}},
      {175, {{64, step(4113.570, 164.382, 64)}}}, {150, {{64, step(4359.397, 145.916, 64)}}},
      {125, {{64, step(5188.197, 121.541, 64)}}}, {100, {{64, step(6691.477, 98.591, 64)}}}};
  const std::vector<Method> methods = {{.name = "adadelta", .model = Model(pilots)}};
  const Question question{.samples = samples,
                          .nodes = {1},
                          .batches = {16, 32, 64, 128, 192, 256, 360},
                          .limits = {.deadline = base::Seconds(4320)}};
  const auto choices = plan::worth_it(plan::explore(methods, question).choices, question.limits);
  expect(choices, {{1,
                    360,
                    {},
                    true,
                    {3519.697538, 3450.002858, 3590.800145},
                    {765664.443428, 728235.216342, 805020.662745}},
                   {1,
                    360,
                    225,
                    true,
                    {3596.879534, 3170.467322, 4080.642084},
                    {727215.205651, 635822.660432, 831745.849795}},
                   {1,
                    360,
                    200,
                    true,
                    {3691.054749, 3253.478009, 4187.483401},
                    {668453.460494, 584438.311840, 764547.678848}},
                   {1,
                    360,
                    175,
                    false,
                    {3856.493489, 3399.303888, 4375.172835},
                    {618691.038985, 540920.724317, 707644.504177}},
                   {1,
                    360,
                    150,
                    false,
                    // The upper bound is 3519.7 s times (179.5 W / 112 W)^0.6, and 2 % more.
                    {4086.957593, 3602.446335, 4765.986402},
                    {582009.415438, 508838.735038, 665704.061566}}});
  EXPECT_EQ(plan::best(choices, question.limits), 2);
  const auto between =
      std::get<plan::PredictedStep>(methods[0].model.step({.batch = 128, .cap = 150}));
  expect_near(between.seconds, {0.418980, 0.365801, 0.494785});
  expect_near(between.joules, {60.710279, 52.602245, 70.068273});
}

TEST(Choices, StayWithinABudget) {
  Question question = large_run();
  question.limits = {.energy = base::Joules{95e6}, .global_batch = 8192};
  const auto choices = plan::worth_it(plan::explore(made_up(), question).choices, question.limits);
  const auto best = plan::best(choices, question.limits);
  ASSERT_TRUE(best);
  for (const Choice& choice : choices) EXPECT_LE(choice.joules.value, 95e6);
  EXPECT_LE(choices[*best].joules.high, 95e6);
  for (std::size_t faster = 0; faster < *best; ++faster) EXPECT_FALSE(choices[faster].sure);

  question.limits = {.node_hours = 20};
  for (const Choice& choice : plan::explore(made_up(), question).choices)
    EXPECT_LE(choice.setup.nodes * choice.seconds.value, 20 * 3600);
}

Choice choice(double seconds, double joules, bool sure) {
  return {.seconds = {seconds, seconds, seconds}, .joules = {joules, joules, joules}, .sure = sure};
}

TEST(Choices, HaveASureOneEvenIfAFasterOneIsAsCheap) {
  const auto front = plan::worth_it({choice(1, 100, false), choice(2, 99, true)}, {});
  ASSERT_EQ(front.size(), 2);
  EXPECT_EQ(plan::best(front, {}), 1);
}

TEST(Choices, HaveTheCheapestSureOneEvenIfAnUnsureOneIsAsCheap) {
  const plan::Limits deadline{.deadline = base::Seconds(9)};
  const std::vector<Choice> all = {choice(1, 100, true), choice(2, 80, false), choice(3, 79, true)};
  const auto front = plan::worth_it(all, deadline);
  EXPECT_EQ(front.at(plan::best(front, deadline).value()).seconds.value, 3);
  // What is as cheap as one that is listed already is left out.
  EXPECT_EQ(plan::worth_it({choice(1, 100, true), choice(2, 99, true)}, deadline).size(), 1);
}

TEST(Choices, HaveTheFastestSureOneWithinABudget) {
  const plan::Limits budget{.energy = base::Joules{100}};
  const std::vector<Choice> all = {choice(1, 90, false), choice(2, 89, true), choice(3, 50, true)};
  const auto front = plan::worth_it(all, budget);
  EXPECT_EQ(front.at(plan::best(front, budget).value()).seconds.value, 2);
}

// The work grows with the number of combinations and not with its square: reasons are kept once.
TEST(Choices, AreLookedAtOnceEach) {
  Question question{.samples = 1e8};
  for (int i = 1; i <= 100; ++i) {
    question.nodes.push_back(2 * i);
    question.batches.push_back(60 + i);
  }
  const Explored all = plan::explore(made_up(), question);
  int unpredicted = 0;
  for (const plan::Unpredicted& each : all.unpredicted) unpredicted += each.runs;
  EXPECT_EQ(std::ssize(all.choices) + unpredicted, 2 * 100 * 100) << "with and without a cap";
  EXPECT_LT(all.unpredicted.size(), 200);
}

TEST(Choices, AreShownByWhatTheySave) {
  const std::vector<Choice> all = {choice(1, 100, true), choice(2, 97, true), choice(3, 80, true),
                                   choice(4, 76, false), choice(5, 50, false)};
  const auto shown = plan::at_most(all, 3, {.deadline = base::Seconds(9)});
  ASSERT_EQ(shown.size(), 3);
  EXPECT_EQ(shown[0].seconds.value, 1);
  EXPECT_EQ(shown[1].seconds.value, 3) << "the cheapest sure one";
  EXPECT_EQ(shown[2].seconds.value, 5);
}

TEST(Choices, SayWhatIsBeyondTheLimits) {
  Question question = large_run();
  question.limits.deadline = base::Seconds(600);
  const Explored all = plan::explore(made_up(), question);
  EXPECT_TRUE(all.choices.empty());
  ASSERT_TRUE(all.nearest);
  EXPECT_EQ(all.nearest->setup.nodes, 32);
}

}  // namespace choices_test
}  // namespace

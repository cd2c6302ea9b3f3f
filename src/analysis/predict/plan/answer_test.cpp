#include "analysis/predict/plan/answer.h"

#include <algorithm>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/predict/plan/kept.h"
#include "analysis/predict/plan/request.h"

namespace {
namespace answer_test {

using namespace parajoule;
using plan::Answer;
using plan::Limits;
using plan::MeasuredStep;
using plan::Pilots;
using plan::Question;
using testing::HasSubstr;

/// One node of four devices, on which 64 samples of each take a second.
Pilots one_node() {
  return {.devices = 4, .waiting = {100}, .full = {{64, MeasuredStep{base::Seconds(1), {300}}}}};
}

Answer answer(const Pilots& pilots, Question question) {
  plan::Known known{.methods = {{.name = "synchronous", .model = plan::Model(pilots)}}};
  return plan::answer_to("made up", std::move(question), std::move(known));
}

// 25600 samples are 100 steps of 256.
TEST(Answer, IsOpenIfMoreNodesCouldBeInTime) {
  const Limits short_time{.deadline = base::Seconds(50)};
  const Answer late = answer(one_node(), {.samples = 25600, .nodes = {1, 2}, .limits = short_time});
  const auto unknown = plan::untold(late);
  ASSERT_TRUE(unknown);
  EXPECT_THAT(unknown->pilot, HasSubstr("two nodes"));

  const Answer alone = answer(one_node(), {.samples = 25600, .nodes = {1}, .limits = short_time});
  EXPECT_TRUE(alone.table.empty());
  EXPECT_FALSE(plan::untold(alone)) << "one node is too slow, and nothing else is asked for";
}

TEST(Answer, IsOpenForACapIfEnergyIsLimited) {
  Question question{.samples = 25600, .nodes = {1}, .caps = {std::nullopt, 200}};
  question.limits = {.deadline = base::Seconds(50)};
  EXPECT_FALSE(plan::untold(answer(one_node(), question))) << "a cap makes no run faster";
  question.limits = {.energy = base::Joules{20000}};
  const auto unknown = plan::untold(answer(one_node(), question));
  ASSERT_TRUE(unknown);
  EXPECT_THAT(unknown->pilot, HasSubstr("a cap of 200 W"));
}

// Steps of 1 s with 64 samples, and of 1.9 s with 128, which take less energy. 98 s are the limit.
TEST(Answer, AsksForNoPilotRunThatWasMade) {
  Pilots pilots = one_node();
  pilots.full[128] = MeasuredStep{base::Seconds(1.94), {200}};
  const Answer open = answer(pilots, {.samples = 25600,
                                      .nodes = {1},
                                      .batches = {64, 128},
                                      .limits = {.deadline = base::Seconds(98)}});
  EXPECT_FALSE(open.best) << "a repeat may take 2 % longer";

  pilots.full[64] = MeasuredStep{base::Seconds(0.9), {400}};
  const Answer other = answer(pilots, {.samples = 25600,
                                       .nodes = {1},
                                       .batches = {64, 128},
                                       .limits = {.deadline = base::Seconds(98)}});
  const auto undecided = plan::undecided(other);
  ASSERT_TRUE(undecided);
  EXPECT_EQ(undecided->pilot, "");
  EXPECT_THAT(
      plan::answer_text(other, terminal::Look::plain),
      testing::AllOf(HasSubstr("but may be late."), testing::Not(HasSubstr("pilot run on"))));
}

std::string text_of(const Answer& answer) {
  std::string text = plan::answer_text(answer, terminal::Look::plain);
  std::ranges::replace(text, '\n', ' ');
  return text;
}

/// A step takes as long on two nodes.
Pilots two_nodes() {
  Pilots pilots = one_node();
  pilots.nodes = 2;
  pilots.wide[64] = base::Seconds(1);
  return pilots;
}

// 100 s are predicted, and the interval ends at 102.02 s.
TEST(Answer, SaysHowNearToSureTheSafestRunIs) {
  const Limits limits{.deadline = base::Seconds(101)};
  EXPECT_THAT(
      text_of(answer(one_node(), {.samples = 25600, .nodes = {1}, .limits = limits})),
      testing::AllOf(HasSubstr("No run is sure to stay within 1 min 41 s"),
                     HasSubstr("Run 1 is the safest: its interval exceeds the limit by 1.01 %.")));
  const Answer wide =
      answer(two_nodes(), {.samples = 4 * 25600,
                           .nodes = {4},
                           .limits = {.deadline = base::Seconds(110), .global_batch = 1024}});
  EXPECT_EQ(plan::undecided(wide).value().pilot, "4 nodes with a local batch of 64");
}

// One node is sure to take less than 31.6 kJ; four take 30.2 kJ, but may take 32.6.
TEST(Answer, OffersAFasterRunIfOnlyABudgetIsSet) {
  const Limits budget{.energy = base::Joules{32000}, .global_batch = 1024};
  const Answer open = answer(two_nodes(), {.samples = 25600, .nodes = {1, 4}, .limits = budget});
  EXPECT_THAT(text_of(open), HasSubstr("Run 1 would take 25 s instead of 1.7 min, but may exceed"));
  EXPECT_EQ(plan::undecided(open).value().pilot, "4 nodes with a local batch of 64");
}

TEST(Answer, ListsALargerGlobalBatchWithoutRecommendingIt) {
  const Answer open = answer(two_nodes(), {.samples = 25600, .nodes = {4}});
  EXPECT_FALSE(open.best);
  EXPECT_THAT(text_of(open), testing::AllOf(HasSubstr("No run is recommended"),
                                            HasSubstr("? Untested: a global batch above 512")));
}

TEST(Answer, IsOpenIfOnlyAnUnmeasuredBatchIsSmallEnough) {
  Question question{.samples = 25600, .nodes = {1}, .limits = {.global_batch = 100}};
  EXPECT_EQ(plan::untold(answer(one_node(), question)).value().pilot,
            "one full node with a local batch of 25");
  question.limits.global_batch = 3;
  EXPECT_FALSE(plan::untold(answer(one_node(), question))) << "four devices need four samples";
  question.nodes = {1, 2, 4, 8};
  question.limits = {.deadline = base::Seconds(40), .global_batch = 512};
  EXPECT_EQ(plan::untold(answer(two_nodes(), question)).value().pilot,
            "one full node with a local batch of 32");
}

TEST(Answer, NamesThePilotRunThatTellsOfAllRuns) {
  const auto lines = [](const Question& question) {
    return plan::unpredicted(answer(two_nodes(), question));
  };
  EXPECT_THAT(lines({.samples = 1e6, .nodes = {256, 512, 1024}}),
              testing::ElementsAre(testing::EndsWith("a pilot run on 16 nodes would tell")));
  EXPECT_THAT(lines({.samples = 1e6, .nodes = {1}, .batches = {8, 16, 128, 256}}),
              testing::ElementsAre(testing::EndsWith("batch of 8 would tell"),
                                   testing::EndsWith("batch of 256 would tell")));
  EXPECT_THAT(lines({.samples = 1e6, .nodes = {1, 2}, .caps = {100, 200, 300}}),
              testing::ElementsAre(testing::AllOf(testing::StartsWith("6 runs"),
                                                  testing::EndsWith("would tell of 2 of them"))));
}

TEST(Answer, TakesTheHighestPowerLimitForNoCap) {
  plan::Known known{.methods = {{.name = "", .model = plan::Model(one_node())}}, .limit = 250};
  const Answer all = plan::answer_to(
      "", {.samples = 256, .nodes = {1}, .caps = {std::nullopt, 250}}, std::move(known));
  EXPECT_THAT(all.explored.unpredicted, testing::IsEmpty());
  EXPECT_EQ(all.table.size(), 1);
}

// One node takes 100 s and 30 kJ; more are faster and take more.
TEST(Answer, NamesTheRunThatExceedsTheLimitsLeast) {
  Question question{.samples = 25600, .nodes = {1, 4, 1024}, .limits = {.node_hours = 0.01}};
  const Answer dear = answer(two_nodes(), question);
  EXPECT_FALSE(plan::untold(dear)) << "1024 nodes take no fewer node hours";
  EXPECT_THAT(plan::nothing_left(dear), testing::EndsWith("on 1 node, 0.0278 node hours"));
  question.limits = {.deadline = base::Seconds(3600), .energy = base::Joules{7200}};
  EXPECT_EQ(
      plan::nothing_left(answer(two_nodes(), question)),
      "no run is likely to stay within 60 min and 2 Wh; the nearest takes 1.7 min (1.6 - 1.7) "
      "and 8.33 Wh (7.92 - 8.76) on 1 node");
}

TEST(Answer, SaysWhatItsExperimentCannotSet) {
  Pilots pilots = one_node();
  pilots.caps[200][64] = MeasuredStep{base::Seconds(1), {200}};
  Answer capped = answer(pilots, {.samples = 25600, .nodes = {1}});
  EXPECT_THAT(plan::left_to_do(capped, 0),
              testing::ElementsAre("devices limited to 200 W: nvidia-smi -pl 200",
                                   HasSubstr("the method 'synchronous' of the table")));
  capped.known.methods[0].settings = {{"method", "synchronous"}};
  EXPECT_EQ(plan::left_to_do(capped, 0).size(), 1);
}

}  // namespace answer_test
}  // namespace

#include "analysis/run/scores.h"

#include <cmath>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/run/run.h"
#include "metering/measure/joined_record.h"
#include "metering/measure/merge.h"
#include "metering/testing/made_up_record.h"

namespace parajoule::run::scores_test {

using base::Seconds;
using testing::ElementsAre;
using testing::Pair;

std::vector<std::pair<double, double>> curve_of(const ScoreSeries& series, WorkUnit unit) {
  std::vector<std::pair<double, double>> curve;
  for (const ScorePoint& point : series.points) curve.emplace_back(point.work(unit), point.value);
  return curve;
}

store::Epoch reported(double seconds, int rank, const char* name, double value) {
  return {0, Seconds(seconds), fmt::format("rank {}", rank), name, value, 1};
}

/// One of two ranks, which takes 1000 steps of 4 samples from 5 s to 15 s.
measure::MadeUpNode node_of_rank(int rank, std::vector<store::Epoch> scores) {
  measure::MadeUpNode node{.boot_id = fmt::format("node{}", rank), .scores = std::move(scores)};
  const auto key = [&](const char* name) { return fmt::format("process.{}.{}", rank, name); };
  node.settings = {{key("rank"), fmt::to_string(rank), "found"}, {key("ranks"), "2", "found"}};
  for (int step = 0; step < 1000; ++step)
    node.steps.push_back({rank, step, Seconds(5.01 + step / 100.0), 4, NAN, 0, Seconds(0)});
  return node;
}

TEST(Scores, KeepTheirWorkIfARankEndsEarly) {
  for (const std::size_t ending : {0, 1}) {
    const store::TemporaryFolder folder;
    std::vector nodes = {node_of_rank(0, {reported(7.005, 0, "loss", 3)}), node_of_rank(1, {})};
    nodes[ending].steps.erase(nodes[ending].steps.begin() + 600, nodes[ending].steps.end());
    const std::vector files = {measure::made_record(folder, nodes[0]),
                               measure::made_record(folder, nodes[1])};
    const Scores scores = load_run(measure::join_records(files, folder.path())).job.scores();
    EXPECT_THAT(curve_of(scores.at(0), WorkUnit::step), ElementsAre(Pair(200, 3)));
    EXPECT_THAT(curve_of(scores.at(0), WorkUnit::sample), ElementsAre(Pair(1600, 3)));
  }
}

TEST(Scores, OfSeveralNodesAreThoseOfTheLowestRankWithTheWorkOfAll) {
  const store::TemporaryFolder folder;
  const std::vector files = {
      measure::made_record(
          folder, node_of_rank(0, {reported(5, 0, "loss", 9), reported(8.335, 0, "loss", 3),
                                   reported(15.5, 0, "loss", 2)})),
      measure::made_record(folder, node_of_rank(1, {reported(8.335, 1, "loss", 7),
                                                    reported(10.005, 1, "accuracy", 0.5)}))};
  const auto merged = measure::merge(files, folder.path() / "merged").value();
  for (const auto& run : {load_run(measure::join_records(files, folder.path())), load_run(merged),
                          load_run(merged, Basis::overview)}) {
    const Scores scores = run.job.scores();
    ASSERT_EQ(scores.size(), 2);
    EXPECT_THAT(curve_of(scores[0], WorkUnit::step),
                ElementsAre(Pair(0, 9), Pair(testing::DoubleNear(333, 1), 3), Pair(1000, 2)));
    EXPECT_THAT(curve_of(scores[1], WorkUnit::sample),
                ElementsAre(Pair(testing::DoubleNear(4000, 4), 0.5)));
    EXPECT_TRUE(run.evaluations.empty());
  }
}

TEST(Scores, OfAJobLeaveOutLostWorkAndPadding) {
  const auto attempt = [](std::int64_t unsaved, std::vector<AttemptScore> scores) {
    return Attempt{.run_id = "a",
                   .standing = store::Standing::killed,
                   .steps = 100,
                   .samples = 800,
                   .tokens = 16'000,
                   .padding = 0.5,
                   .scores = std::move(scores),
                   .unsaved_steps = unsaved};
  };
  const Job job{
      .attempts = {
          attempt(40, {{"loss", 5, 0.3, 0.3}, {"loss", 4, 0.6, 0.6}, {"loss", 3, 0.9, 0.9}}),
          attempt(50, {{"loss", 4.5, 0, 0}, {"loss", 2, 1, 1}}),
          {.run_id = "b", .standing = store::Standing::failed}}};
  const ScoreSeries loss = job.scores().at(0);
  EXPECT_THAT(curve_of(loss, WorkUnit::step),
              ElementsAre(Pair(30, 5), Pair(60, 4.5), Pair(160, 2)));
  EXPECT_THAT(curve_of(loss, WorkUnit::token),
              ElementsAre(Pair(2400, 5), Pair(4800, 4.5), Pair(12'800, 2)));
}

/// The pairs are steps and values.
Scores losses(const std::vector<std::pair<double, double>>& curve) {
  ScoreSeries series{"loss"};
  for (const auto& [steps, value] : curve) series.points.push_back({steps, 0, 0, value});
  return {series};
}

ScoreComparison compared(const std::vector<Scores>& first, const std::vector<Scores>& second) {
  return compare_scores(first, second, WorkUnit::step).at(0);
}

TEST(Scores, AreComparedAfterTheMostWorkThatAllHaveReached) {
  const Scores longer = losses({{100, 4}, {200, 2}, {300, 1}});
  const ScoreComparison between = compared({longer}, {losses({{50, 9}, {125, 3}})});
  EXPECT_EQ(between.work, 125);
  EXPECT_EQ(between.sides[0].values.mean, 3.5);
  EXPECT_TRUE(between.sides[0].is_interpolated && !between.sides[1].is_interpolated);
  EXPECT_FALSE(between.half_width);

  const ScoreComparison near = compared({longer}, {losses({{99.5, 3}})});
  EXPECT_EQ(near.difference(), -1);
  EXPECT_FALSE(near.sides[0].is_interpolated);
}

TEST(Scores, AreNeitherExtrapolatedNorInterpolatedFromTheUntrainedModel) {
  EXPECT_FALSE(compared({losses({{100, 4}, {200, 2}})}, {losses({{90, 3}})}).work);
  EXPECT_FALSE(compared({losses({{0, 9}, {200, 2}})}, {losses({{0, 9}, {100, 3}})}).work);
  EXPECT_FALSE(compared({losses({{0, 9}})}, {losses({{0, 9}})}).work);
}

TEST(Scores, HaveAnIntervalWithRepeatsOfFiniteValues) {
  const auto repeats = [](double one, double other) {
    return std::vector{losses({{10, one}}), losses({{10, other}})};
  };
  // Student's t for two degrees of freedom is 4.303.
  EXPECT_NEAR(compared(repeats(1, 3), repeats(2, 4)).half_width.value(), 4.303 * std::sqrt(2),
              0.01);
  EXPECT_EQ(compared(repeats(1, 1), repeats(2, 2)).half_width, 0);
  for (const double diverged : {double(NAN), double(INFINITY), 1e100, 1e300})
    EXPECT_FALSE(compared(repeats(1, 3), repeats(2, diverged)).half_width) << diverged;
}

}  // namespace parajoule::run::scores_test

#include "runs/study/plan.h"

#include <algorithm>
#include <map>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"

namespace parajoule::study {
namespace plan_test {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(Points, AreEveryCombinationInTheOrderOfTheAxes) {
  const Study study{.name = "grid",
                    .folder = {},
                    .experiment = {},
                    .axes = {{"ranks", {"1", "2"}}, {"local_batch_size", {"32", "64"}}}};
  const auto points = points_of(study);
  ASSERT_EQ(points.size(), 4u);
  EXPECT_EQ(spoken(points[1].set), "ranks 1, local_batch_size 64");
  EXPECT_EQ(spoken(points[2].set), "ranks 2, local_batch_size 32");
  for (const Point& point : points) EXPECT_THAT(point.series, ElementsAre("grid"));
}

TEST(Points, OfAnAxisThatTablesHaveNoColumnForMakeSeriesOfTheirOwn) {
  const Study study{.name = "grid",
                    .folder = {},
                    .experiment = {},
                    .axes = {{"ranks", {"1"}}, {"method", {"synchronous", "local_sgd"}}},
                    .seeds = {0, 1}};
  const auto points = points_of(study);
  ASSERT_EQ(points.size(), 4u);
  EXPECT_THAT(points[0].series, ElementsAre("grid, synchronous"));
  EXPECT_THAT(points[3].series, ElementsAre("grid, local_sgd"));
  EXPECT_EQ(points[3].set.back(), (Assignment{"seed", "1"}));
}

TEST(Points, HaveEachCaseWithEveryCombination) {
  const Study study = study_in(R"(
experiment = "x.toml"
axes.ranks = [2, 4]
cases.usual = {}
cases.rare = {method = "diloco", diloco.period = 50}
)",
                               "s.toml");
  const auto points = points_of(study);
  EXPECT_EQ(count_runs(study), 4);
  ASSERT_EQ(points.size(), 4u);
  EXPECT_EQ(spoken(points[1].set), "ranks 4");
  EXPECT_EQ(spoken(points[2].set), "method diloco, diloco.period 50, ranks 2");
  EXPECT_THAT(points[2].series, ElementsAre("s, rare"));
}

Study with(const Regime& regime) {
  return {.name = "s", .folder = {}, .experiment = {}, .regimes = {regime}};
}

TEST(Points, OfConstantDataHoldOneBatchConstant) {
  const auto points = points_of(
      with({.name = "lbs", .batch = "local_batch_size", .batch_sizes = {32, 64}, .ranks = {1, 2}}));
  ASSERT_EQ(points.size(), 4u);
  EXPECT_EQ(spoken(points[3].set), "ranks 2, local_batch_size 64");
  EXPECT_THAT(points[0].series, ElementsAre("lbs 32"));
  EXPECT_THAT(points[3].series, ElementsAre("lbs 64"));
}

// The published study's: 16 GPUs have all of ImageNet, 1 has a sixteenth.
TEST(Points, OfScaledDataHaveSamplesInProportionToRanks) {
  const auto points = points_of(with({.name = "sgpu",
                                      .all_data_at = 16,
                                      .batch = "global_batch_size",
                                      .batch_sizes = {256},
                                      .ranks = {1, 16, 32}}));
  EXPECT_EQ(spoken(points[0].set), "ranks 1, global_batch_size 256, data_fraction 0.0625");
  EXPECT_EQ(points[1].set.back(), (Assignment{"data_fraction", "1"}));
  EXPECT_EQ(points[1].refused, "");
  EXPECT_THAT(points[2].refused, HasSubstr("2 times the data set"));
}

TEST(Order, HasEachPointOnceBeforeAnyAgain) {
  const auto turns = order(7, 3, 5);
  ASSERT_EQ(turns.size(), 21u);
  for (std::size_t begin = 0; begin < 21; begin += 7) {
    std::set<std::size_t> points;
    for (std::size_t i = begin; i < begin + 7; ++i) {
      EXPECT_EQ(turns[i].repeat, std::int64_t(begin / 7) + 1);
      points.insert(turns[i].point);
    }
    EXPECT_EQ(points.size(), 7u);
  }
}

TEST(Order, DependsOnItsSeedAlone) {
  EXPECT_EQ(order(20, 2, 1), order(20, 2, 1));
  EXPECT_NE(order(20, 2, 1), order(20, 2, 2));
}

// Of 6000 orders of three points each of the six comes 1000 times, give or take 5 deviations (29).
TEST(Order, FavoursNone) {
  std::map<std::vector<std::size_t>, int> counts;
  for (std::uint64_t seed = 0; seed < 6000; ++seed) {
    std::vector<std::size_t> points;
    for (const Turn& turn : order(3, 1, seed)) points.push_back(turn.point);
    ++counts[points];
  }
  EXPECT_EQ(counts.size(), 6u);
  for (const auto& [points, count] : counts) EXPECT_NEAR(count, 1000, 145);
}

TEST(Runs, AreCountedBeforeTheyAreMadeAndHaveAnEnd) {
  Study study{.name = "s", .folder = {}, .experiment = {}};
  study.repeats = 3;
  study.seeds = {1, 2};
  study.axes = {{.key = "ranks", .values = {"1", "2", "4"}}, {.key = "epochs", .values = {"1"}}};
  EXPECT_EQ(count_runs(study), 18);
  study.regimes = {
      {.name = "r", .batch = "local_batch_size", .batch_sizes = {64}, .ranks = {1, 2}}};
  EXPECT_EQ(count_runs(study), 36);
  const std::vector<std::string> many(1000, "1");
  study.axes = {{.key = "a", .values = many}, {.key = "b", .values = many}};
  try {
    count_runs(study);
    FAIL();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::usage);
    EXPECT_THAT(error.what(), testing::HasSubstr("12000000 runs, but a study may have at most"));
  }
}

}  // namespace plan_test
}  // namespace parajoule::study

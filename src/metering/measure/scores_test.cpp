#include "metering/measure/scores.h"

#include <cmath>
#include <fstream>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metering/lines/region_files.h"
#include "metering/measure/intake.h"

namespace parajoule::measure::scores_test {

using base::Seconds;
using testing::ElementsAre;
using testing::Field;

TEST(Scores, AreReadFromLinesWithAnyValueAndName) {
  const lines::ToldRegions told = lines::regions_in(
      "V 1.5 3 -2.5e-07 val%2Floss%0A\nV 2 0 nan a\nV 2 0 -inf a\n"
      "V 2 0 1\nV 2 -1 1 a\nV 2 0 1x a\nV nan 0 1 a\n",
      0, Seconds(9));
  ASSERT_EQ(told.scores.size(), 3);
  const auto& [at, rank, name, value] = told.scores[0];
  EXPECT_EQ(std::tuple(at.count(), rank, name, value), std::tuple(1.5, 3, "val/loss\n", -2.5e-7));
  EXPECT_TRUE(std::isnan(told.scores[1].value));
  EXPECT_EQ(told.scores[2].value, -INFINITY);
  EXPECT_EQ(told.misread, 4);
}

TEST(Scores, ThatComeOftenKeepTheFirstTheLastAndAnEvenSpread) {
  constexpr int values = 100'003, stride = 256;
  ScoreSelection selection;
  std::vector<store::Epoch> rows;
  for (int i = 0; i < values; ++i) selection.add({Seconds(i), 0, "loss", double(i)}, rows);
  selection.end_attempt(rows);
  selection.end_attempt(rows);
  std::set<double> kept;
  for (const store::Epoch& row : rows) kept.insert(row.numerator);
  EXPECT_EQ(kept.size(), rows.size());
  EXPECT_LE(rows.size(), 512 + 8 * 256);
  for (int i = 0; i < values; i += i < 512 ? 1 : stride) EXPECT_TRUE(kept.contains(i)) << i;
  EXPECT_EQ(rows.back().numerator, values - 1);
}

TEST(Scores, OfHigherRanksAreLeftOutUntilTheAttemptEnds) {
  ScoreSelection selection;
  std::vector<store::Epoch> rows;
  for (const int rank : {2, 1, 2, 3, 1}) selection.add({Seconds(1), rank, "loss", 1}, rows);
  selection.end_attempt(rows);
  selection.add({Seconds(2), 3, "loss", 1}, rows);
  std::vector<int> ranks;
  for (const store::Epoch& row : rows) ranks.push_back(reporting_rank(row).value());
  EXPECT_THAT(ranks, ElementsAre(2, 1, 1, 3));
}

TEST(Scores, HaveABoundOnTheirNames) {
  const auto files = lines::RegionFiles::make();
  {
    std::ofstream file(files.folder() / "1");
    for (int i = 0; i < 150; ++i) file << "V 103 0 1 name" << i << '\n';
  }
  const auto rows =
      Intake({.folder = files.folder(), .origin = Seconds(100)}).collect(Seconds(5), true);
  ASSERT_EQ(rows.scores.size(), ScoreSelection::most_names);
  EXPECT_EQ(rows.scores[0], (store::Epoch{0, Seconds(3), "rank 0", "name0", 1, 1}));
  EXPECT_THAT(rows.notes, ElementsAre(Field(&store::Note::text, testing::HasSubstr("100 names"))));
}

}  // namespace parajoule::measure::scores_test

// The first sentences of pages of each kind, of made-up runs whose truth is known.

#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/show/report/sections.h"
#include "analysis/show/report/study_page.h"
#include "base/seed.h"

namespace parajoule::report {
namespace answer_test {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

struct Made {
  std::string series;
  double energy_kwh;
  int devices = 4;
  int repeats = 3;
  double scatter = 0.01;
  double hours = 2;  ///< of wall time
};

std::vector<Point> runs_of(const std::vector<Made>& all) {
  base::Stream chance{7};
  std::vector<Point> rows;
  for (const Made& made : all)
    for (int i = 0; i < made.repeats; ++i) {
      Point row{.series = made.series, .hardware = "A100", .devices = made.devices};
      row.energy_kwh = Measured{made.energy_kwh * (1 + made.scatter * chance.normal())};
      row.device_hours = Measured{made.devices * made.hours * (1 + 0.001 * chance.normal())};
      row.behind = {fmt::format("{} {}", made.series, rows.size())};
      rows.push_back(std::move(row));
    }
  return rows;
}

Page page_of(const std::vector<Point>& rows) {
  return study_pages({.points = grouped(rows)}).shown;
}

std::string answer_of(const std::vector<Made>& all) {
  return fmt::format("{}", fmt::join(page_of(runs_of(all)).answer, " "));
}

TEST(Answer, OfTwoIsWhichIsCheaperByHowMuchAndHowSure) {
  const std::string said = answer_of({{"a", 2, 4, 3, 0.02}, {"b", 1, 4, 3, 0.02, 1}});
  EXPECT_THAT(said, testing::MatchesRegex("b takes (49|50|51) ± [0-9]+ % less energy than a\\. "
                                          "That is more than chance: .* over 3 runs of each\\. "
                                          "It also takes 50.* less time\\."));
}

TEST(Answer, TellsNoDifferenceWhereChanceMayBeAllThereIs) {
  EXPECT_THAT(answer_of({{"a", 2, 4, 3, 0.1}, {"b", 2.02, 4, 3, 0.1}}),
              StartsWith("These runs cannot tell whether the energy of a and b differs: b takes "));
}

TEST(Answer, OfSingleRunsSaysThatNobodyKnowsHowSureItIs) {
  const std::string said = answer_of({{"a", 2, 4, 1, 0}, {"b", 1, 8, 1, 0}});
  EXPECT_THAT(said, StartsWith("b took 50 % less energy than a. Without repeated runs"));
}

TEST(Answer, OfMethodsNamesTheBestAgainstTheNextAndTheLast) {
  auto rows = runs_of({{"net, method x", 3}, {"net, method y", 1}, {"net, method z", 2}});
  const Page page = page_of(rows);
  EXPECT_THAT(
      page.answer.at(0),
      testing::MatchesRegex("Of the 3, y takes the least energy: (49|50).* % less than z\\."));
  EXPECT_THAT(page.answer.back(), StartsWith("x takes the most: y needs "));
}

TEST(Answer, OfAStudyIsWhetherEnergyFollowsDeviceHours) {
  EXPECT_THAT(
      answer_of({{"a", 2, 4}, {"a", 6, 8}, {"a", 18, 16}}),
      testing::MatchesRegex("Energy per GPU hour is not constant: it varies by .* % between "
                            "configurations and .* % between repeats\\. A GPU hour took "
                            "0\\.25 to 0\\.56 kWh, including its share of the node\\."));
  EXPECT_THAT(answer_of({{"a", 2, 4}, {"a", 4, 8}, {"a", 8, 16}}),
              StartsWith("Energy follows GPU hours here: "));
  EXPECT_THAT(answer_of({{"a", 2, 4, 1}, {"a", 6, 8, 1}}), HasSubstr("without repeats, nobody"));
}

TEST(Answer, OfOneRunIsWhatItTook) {
  EXPECT_EQ(answer_of({{"a", 2, 4, 1, 0}}),
            "a took 2.00 kWh in 120 min on 4 GPUs. That is 0.250 kWh per GPU hour.");
}

TEST(Answer, OfStrangersComparesNothing) {
  const std::string said = answer_of({{"a", 2, 4, 1, 0}, {"b", 30, 8, 1, 0}, {"c", 0.01, 1, 1, 0}});
  EXPECT_EQ(
      said,
      "b took the most energy, 30.0 kWh, and c the least, 0.0100 kWh. Nothing says that these "
      "runs did equal work, so none of them is the more efficient.");
}

TEST(Answer, DoesNotHideThatASavingCostsQuality) {
  auto rows = runs_of({{"a", 2}, {"b", 1}});
  for (std::size_t i = 0; i < rows.size(); ++i) {
    rows[i].error = Measured{(rows[i].series == "a" ? 28 : 35) + 0.1 * double(i % 3)};
    rows[i].error_name = "top-1 error, %";
  }
  EXPECT_EQ(page_of(rows).answer.back(),
            "But b ends with a higher top-1 error than a: 35.1 instead of 28.1.");
}

const Table& runs_table(const Page& page) {
  for (const Section& section : page.sections)
    if (section.id == "runs") return std::get<Table>(section.parts.front());
  throw std::runtime_error("no table of runs");
}

TEST(Runs, AreInOneTableWithTheirNamesAndEnergyFirst) {
  const Page page = page_of(runs_of({{"a", 2, 4, 1}, {"b", 30, 8, 1}, {"c", 0.01, 1, 1}}));
  const Table& table = runs_table(page);
  ASSERT_EQ(table.rows.size(), 3u);
  EXPECT_EQ(table.rows[1][0].text, "b");
  EXPECT_EQ(table.columns[1].csv, "energy_kwh");
  int seen = 0;
  for (const Section& section : page.sections)
    for (const auto& part : section.parts) {
      if (const auto* each = std::get_if<Table>(&part)) seen += !each->aside;
      const auto* figure = std::get_if<Figure>(&part);
      EXPECT_TRUE(!figure || figure->aside) << figure->id;
    }
  EXPECT_EQ(seen, 2) << "the runs, and the records behind them";
}

}  // namespace answer_test
}  // namespace parajoule::report

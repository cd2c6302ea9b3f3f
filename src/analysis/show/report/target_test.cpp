// The first sentences of a page with a target.

#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/show/report/html.h"
#include "analysis/show/report/study_page.h"

namespace parajoule::report {
namespace target_test {

using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

constexpr double never = 0;

struct Method {
  std::string name;
  std::vector<double> seconds;  ///< of each run to an error of 20 %; `never`: it gets to 30 %
  double watts = 36;
  double start_up = 0;
};

Request study(const std::vector<Method>& methods) {
  std::vector<Point> rows;
  for (const Method& method : methods)
    for (const double seconds : method.seconds) {
      const double hours = (seconds == never ? 1 : seconds) / 3600,
                   kwh = hours * method.watts / 1000;
      rows.push_back({.series = "methods, " + method.name,
                      .devices = 1,
                      .energy_kwh = Measured{2 * kwh},
                      .device_hours = Measured{2 * hours},
                      .error_name = "top-1 error, %",
                      .evaluations = {{{hours / 2, kwh / 2, 50, 0.9},
                                       {hours, kwh, seconds == never ? 30. : 20., 0.5,
                                        method.start_up / 3600}}},
                      .behind = {std::to_string(rows.size())}});
    }
  return {.points = grouped(rows), .target = {.error = 22}};
}

std::string answer(const Request& request) {
  return fmt::to_string(fmt::join(study_pages(request).shown.answer, " "));
}

TEST(Target, IsNotWonByAMethodThatSometimesMissesIt) {
  EXPECT_EQ(answer(study({{"a", {never, never, never}}, {"b", {9, 10, 11}}, {"c", {2, 3, never}}})),
            "Only b reached a top-1 error of 22 % in all 3 runs, in 10.0 s and 0.100 Wh. c reached "
            "it in 2 of 3 runs. a never reached the target.");
  EXPECT_EQ(answer(study({{"a", {2, never}}, {"b", {never, 3}}})),
            "None of the 2 reached a top-1 error of 22 % in every run. a reached it in 1 of 2 runs "
            "and b in 1 of 2 runs.");
}

TEST(Target, ThatNoRunReachedNamesTheClosest) {
  Request request = study({{"a", {never}}, {"b", {10}}});
  request.target.error = 5;
  EXPECT_EQ(
      answer(request),
      "No run reached a top-1 error of 5 %. A run of b came closest, with a top-1 error of 20 %.");
  request.points[1].target.error = 20;
  EXPECT_THAT(answer(request), EndsWith("might have reached this one later."));
}

TEST(Target, MayHaveOneWinnerInTimeAndAnotherInEnergy) {
  // Welch's interval is t(4) × sqrt(2/3) s = 2.27 s, or 11.3 % of 20 s.
  EXPECT_THAT(
      answer(study({{"a", {19, 20, 21}}, {"b", {9, 10, 11}, 360}})),
      StartsWith(
          "Of the 2 that reached a top-1 error of 22 % in every run, b was the fastest: 10.0 s and "
          "1.00 Wh, the mean of 3 runs. It takes 50 ± 12 % less time than a, which is more than "
          "chance. But a took the least energy: 20.0 s and 0.200 Wh. It takes 80 ± "));
}

TEST(Target, HasASureWinnerOnlyIfItBeatsEveryOther) {
  EXPECT_THAT(answer(study({{"a", {9, 10, 11}}, {"b", {19, 20, 21}}, {"c", {5, 30, 55}}})),
              HasSubstr("Its lead in time over c may be chance"));
  EXPECT_THAT(answer(study({{"a", {10}}, {"b", {50}}})),
              HasSubstr("Its lead in time over b may be chance"));
}

TEST(Target, RanksNeitherPartialEnergiesNorDifferentData) {
  Request request = study({{"a", {10}}, {"b", {20}}});
  request.points[0].partial = {"GPU 1"};
  EXPECT_THAT(answer(request), HasSubstr("at least 0.100 Wh"));
  EXPECT_THAT(answer(request), HasSubstr("Energies are not compared"));
  request.points[0].data = "cifar10";
  request.points[1].data = "mnist";
  EXPECT_THAT(answer(request), StartsWith("These runs trained on different data"));
}

TEST(Target, IsTheFlagThenThatOfTheRunsThenTheLowestCommonError) {
  Request request = study({{"a", {10}}, {"b", {never}}});
  for (Point& point : request.points) point.target.loss = 0.9;
  EXPECT_THAT(answer(request), StartsWith("Only a reached a top-1 error of 22 %"));
  request.target = {};
  EXPECT_THAT(answer(request), StartsWith("Of the 2 that reached a loss of 0.9 in every run, b"));
  request.points[0].target = {};
  EXPECT_THAT(answer(request), StartsWith("Of the 2 that reached a top-1 error of 30 %"));
}

TEST(Target, SaysWhenStartUpDecidesTheOrder) {
  const Page page = study_pages(study({{"a", {10}, 36, 1.2}, {"b", {20}, 36, 11.6}})).shown;
  EXPECT_THAT(page.not_supported.at(0), HasSubstr("12 to 58 % of the time"));
  EXPECT_THAT(page.not_supported.at(0), EndsWith("Without it, b took the least time."));
}

TEST(Target, HasNoIntervalThatReachesBelowZero) {
  std::ostringstream page;
  write_markdown(study_pages(study({{"a", {10.6, 16, never}}})).shown, page);
  EXPECT_THAT(page.str(), HasSubstr("| 2 of 3 | ≈13 | ≈0.13 | 11 to 16 |"));
}

TEST(Target, MissingLeavesUnrelatedRunsTheirShortNames) {
  Request request = study({{"asp", {30}}, {"bsp", {20}}, {"ssp", {10}}});
  request.target = {};
  EXPECT_THAT(answer(request), StartsWith("asp took the most energy"));
}

}  // namespace target_test
}  // namespace parajoule::report

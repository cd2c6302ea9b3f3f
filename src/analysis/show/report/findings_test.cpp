#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/show/report/sections.h"

namespace parajoule::report {
namespace findings_test {

Point run(const std::string& method, double hours, double error, double bytes) {
  return {.series = method,
          .peak_bytes = bytes,
          .repeats = 3,
          .device_hours = Measured{hours, 0, 0.01},
          .error = Measured{error, 0, 0.5},
          .method = method};
}

std::vector<std::string> verdicts(const std::vector<Point>& points) {
  Page page;
  add_findings({.points = points,
                .findings = {{"synchronous", "time", "zero", ""},
                             {"zero", "memory", "synchronous", ""},
                             {"asp", "time", "bsp", ""},
                             {"bsp", "error", "asp", ""},
                             {"asp", "time", "ssp", ""}}},
               page);
  std::vector<std::string> said;
  for (const Section& section : page.sections)
    for (const auto& row : std::get<Table>(section.parts[0]).rows) said.push_back(row[1].text);
  return said;
}

TEST(Findings, AreJudgedIfBothMethodsDidTheSameWork) {
  std::vector points{run("synchronous", 1, 10, 8), run("zero", 2, 10, 3), run("bsp", 2, 10, 8),
                     run("asp", 3, 15, 8), run("ssp", 3.01, 12, 8)};
  EXPECT_THAT(verdicts(points), testing::ElementsAre("yes", "yes", "no", "yes", "may be chance"));
  points.back().devices = 2;
  EXPECT_EQ(verdicts(points).back(), "unknown");
  points.pop_back();
  EXPECT_EQ(verdicts(points).back(), "unknown");
}

}  // namespace findings_test
}  // namespace parajoule::report

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/report/sections.h"

namespace parajoule::report {
namespace characterisation_test {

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
  add_characterisation({.points = points}, page);
  std::vector<std::string> said;
  for (const Section& section : page.sections)
    for (const auto& row : std::get<Table>(section.parts[0]).rows) said.push_back(row[1].text);
  return said;
}

TEST(Characterisation, JudgesEachFindingIfTheFiveMethodsDidTheSameWork) {
  std::vector points{run("synchronous", 1, 10, 8), run("zero", 2, 10, 3), run("bsp", 2, 10, 8),
                     run("asp", 3, 15, 8), run("ssp", 3.01, 12, 8)};
  EXPECT_THAT(verdicts(points), testing::ElementsAre("yes", "yes", "no", "yes", "may be chance"));
  points.back().devices = 2;
  EXPECT_TRUE(verdicts(points).empty());
  points.pop_back();
  EXPECT_TRUE(verdicts(points).empty());
}

}  // namespace characterisation_test
}  // namespace parajoule::report

// How often the page shows a model of the energy, in made-up studies whose true model is known.

#include <cmath>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "analysis/show/report/study_page.h"
#include "base/seed.h"

namespace parajoule::report {
namespace study_trials_test {

bool shows(const Page& page, std::string_view id) {
  for (const Section& section : page.sections)
    for (const auto& part : section.parts)
      if (const auto* table = std::get_if<Table>(&part); table && table->id == id)
        return !table->aside;
  ADD_FAILURE() << "the page has no table " << id;
  return false;
}

/// A made-up study of one to 16 GPUs, four to a node, with five repeats each.
Page study(std::uint64_t seed, double host_watts, double bent) {
  base::Stream chance{seed};
  std::vector<Point> rows;
  for (const int devices : {1, 2, 4, 8, 16})
    for (int repeat = 0; repeat < 5; ++repeat) {
      Point row{.series = "a", .hardware = "A100", .devices = devices, .devices_per_node = 4};
      const double hours = 0.5 * devices, nodes = std::ceil(devices / 4.0);
      const double watts = 200 + host_watts * nodes / devices + bent * std::sqrt(hours);
      row.energy_kwh = Measured{hours * watts / 1000 * (1 + 0.01 * chance.normal())};
      row.device_hours = Measured{hours};
      row.behind = {std::to_string(rows.size())};
      rows.push_back(std::move(row));
    }
  return study_pages({.points = grouped(rows)}).kept;
}

/// Of 200 made-up studies, how many show a person this table.
int shown(const char* id, double host_watts, double bent) {
  int count = 0;
  for (std::uint64_t seed = 0; seed < 200; ++seed)
    count += shows(study(seed, host_watts, bent), id);
  return count;
}

TEST(StudyPage, HasAModelOfNodesWhereNodesTakeSomething) {
  EXPECT_LE(shown("node-model", 0, 0), 10);
  EXPECT_GE(shown("node-model", 200, 0), 180);
}

TEST(StudyPage, HasALineWhereOneDescribesTheRuns) {
  EXPECT_GE(shown("lines", 0, 0), 180);
  EXPECT_LE(shown("lines", 0, 60), 10);
}

}  // namespace study_trials_test
}  // namespace parajoule::report

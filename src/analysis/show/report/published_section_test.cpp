#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/show/report/sections.h"

namespace parajoule::report::published_section_test {

using testing::ElementsAre;
using testing::Field;

Point run(int devices, double kwh) {
  return {.series = "scaled",
          .devices = devices,
          .energy_kwh = Measured{kwh},
          .device_hours = Measured{2},
          .behind = {std::to_string(kwh)}};
}

TEST(PublishedSection, PutsEqualConfigurationsTogetherAndSaysWhoseTheyAre) {
  Point own = run(2, 3);
  own.label = "measured";
  own.kinds = {{"gpu", 3}};
  Page page;
  add_published({.points = {own}, .published = {{"A", "", {run(4, 8), run(2, 4), run(1, 2)}}}},
                page);
  const auto& parts = page.sections.at(0).parts;
  std::vector<std::string> rows;
  for (const auto& row : std::get<Table>(parts.at(2)).rows)
    rows.push_back(row[0].text + " " + row[1].text);
  EXPECT_THAT(rows, ElementsAre("published 1", "this study 2", "published 2", "published 4"));
  EXPECT_THAT(std::get<Figure>(parts.at(1)).curves,
              ElementsAre(Field(&Curve::name, "published"),
                          Field(&Curve::name, "this study (measured, GPUs alone)")));
}

TEST(PublishedSection, KeepsTheQuotientsOfRoundNumbersAndHasNoZeroDevices) {
  Point typed = run(1, 0.5);
  typed.device_hours = Measured{.mean = 2, .half_unit = 0.5};
  Page page;
  add_published({.points = {}, .published = {{"A", "", {run(0, 1), typed}}}}, page);
  const Table& table = std::get<Table>(page.sections.at(0).parts.back());
  EXPECT_EQ(table.rows.at(0)[1].text, "-");
  EXPECT_EQ(table.rows.at(1)[5].text, "120");
  EXPECT_EQ(table.rows.at(1)[7].text, "0.25000");
  EXPECT_EQ(table.columns[7].heading, "kWh per device hour");
}

TEST(PublishedSection, HasNoFigureWithoutPublishedRuns) {
  Page page;
  add_published({.points = {run(1, 1)}, .published = {{"A et al.", "It took 200 W."}}}, page);
  const auto& parts = page.sections.at(0).parts;
  EXPECT_THAT(std::get<Paragraph>(parts.at(0)).text, testing::EndsWith("A et al. It took 200 W."));
  EXPECT_EQ(std::get<Table>(parts.at(1)).rows.size(), 1);
}

}  // namespace parajoule::report::published_section_test

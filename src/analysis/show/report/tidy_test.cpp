#include <gtest/gtest.h>

#include "analysis/show/report/page.h"

namespace parajoule::report {
namespace tidy_test {

std::vector<std::string> column_of(const std::vector<Derived>& numbers) {
  Table table{.id = "t", .title = "T", .columns = {{"x", "x", true}}};
  for (const Derived& number : numbers) table.rows.push_back({cell_of(std::optional(number))});
  tidy(table);
  std::vector<std::string> texts;
  for (const auto& row : table.rows)
    texts.push_back(row[0].text + (row[0].spread.empty() ? "" : " ± " + row[0].spread));
  return texts;
}

using Texts = std::vector<std::string>;

TEST(Tidy, AColumnHasEqualDecimals) {
  EXPECT_EQ(column_of({{22, 0.5}, {23.4, 0.0005}, {45.8, 0.0005}}),
            (Texts{"22.0", "23.4", "45.8"}));
  EXPECT_EQ(column_of({{25.642, 0}, {0.0324, 0}, {0.00228, 0}}),
            (Texts{"25.642", "0.032", "0.0023"}));
  EXPECT_EQ(column_of({{25.642, 0}, {0.000278, 0}, {0, 0}}), (Texts{"25.642", "0.00028", "0.000"}));
  EXPECT_EQ(column_of({{14558, 0}, {3, 0}}), (Texts{"14558", "3"}));
}

TEST(Tidy, AnIntervalDecidesHowManyAndIsNeverZero) {
  EXPECT_EQ(column_of({{0.1819, 0.00005, 0.001}, {30.2074, 0.00005, 0.14}}),
            (Texts{"0.182 ± 0.001", "30.207 ± 0.140"}));
  EXPECT_EQ(column_of({{120.3, 0, 11.0}, {98, 0, 0.0002}}),
            (Texts{"120.30 ± 11.00", "98.00 ± 0.01"}));
}

TEST(Tidy, WhatAllRowsShareIsSaidOnce) {
  Table table{.id = "t",
              .title = "T",
              .columns = {{"run", "run"},
                          {"devices", "devices", false, true},
                          {"error", "error"},
                          {"repeats", "repeats", false, true}},
              .rows = {{{"a"}, {"4"}, {"-"}, {"3"}}, {{"b"}, {"4"}, {"-"}, {"2"}}}};
  tidy(table);
  ASSERT_EQ(table.columns.size(), 2u);
  EXPECT_EQ(table.columns[1].csv, "repeats");
  EXPECT_EQ(table.rows[1][1].text, "2");
  EXPECT_EQ(table.notes, Texts{"The same in all rows: devices 4."});
}

TEST(Tidy, ZerosAreLeftOutAndNamed) {
  Table runs{.id = "t",
             .title = "T",
             .columns = {{"run", "run"}, {"training", "a"}, {"checkpoints", "b"}},
             .rows = {{{"a"}, {"95.9"}, {"0.0"}}, {{"b"}, {"0.0"}, {"0.0"}}}};
  leave_out_zeros(runs);
  EXPECT_EQ(runs.columns.size(), 2u);
  EXPECT_EQ(runs.rows.size(), 2u);
  EXPECT_EQ(runs.notes, Texts{"Nothing, or nearly nothing, went into: checkpoints."});
}

TEST(Tidy, ATableOfOneRunIsAsNarrowAsAPhone) {
  Table table{.id = "t",
              .title = "T",
              .columns = {{"run", "run"}, {"energy, Wh", "wh"}, {"GPUs", "devices"}},
              .rows = {{{"resnet"}, {"40.5"}, {"4"}}}};
  stand_up(table);
  ASSERT_EQ(table.rows.size(), 2u);
  EXPECT_EQ(table.columns[1].heading, "resnet");
  EXPECT_EQ(table.rows[0][0].text, "energy, Wh");
  EXPECT_EQ(table.rows[0][1].text, "40.5");
}

TEST(Tidy, ATableWithoutRowsStaysAsItIs) {
  Table table{.id = "t", .title = "T", .columns = {{"run", "run"}}};
  tidy(table);
  EXPECT_EQ(table.columns.size(), 1u);
}

}  // namespace tidy_test
}  // namespace parajoule::report

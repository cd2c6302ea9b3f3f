#include "base/tables/number.h"

#include <gtest/gtest.h>

namespace parajoule::tables {
namespace number_test {

constexpr auto comma = DecimalMark::comma, point = DecimalMark::point;

std::string written(std::string_view text, DecimalMark mark, std::string_view unit = "") {
  return written_number(text, mark, unit).value_or("none");
}

TEST(Number, IsFiniteWithNothingBehindIt) {
  EXPECT_EQ(number_of("-12.5e1"), -125);
  for (const char* text : {"", "1,5", "1 ", "nan", "inf", "1e999", "W"}) {
    EXPECT_FALSE(number_of(text)) << text;
    EXPECT_FALSE(is_plain(text)) << text;
  }
  for (const char* text : {"0", "12.5", "-3", "1e-5", ".5"}) EXPECT_TRUE(is_plain(text)) << text;
}

TEST(WrittenNumber, HasNoMarksOfThousandsAndKeepsItsDigits) {
  EXPECT_EQ(written("1.012,50", comma), "1012.50");
  EXPECT_EQ(written("1,012.50", point), "1012.50");
  EXPECT_EQ(written("1.012", comma), "1012");
  EXPECT_EQ(written("1.012", point), "1.012");
  EXPECT_EQ(written("12.345.678", comma), "12345678");
  for (const char* text : {"1 012,5", "1'012,5",
                           "1\xC2\xA0"
                           "012,5",
                           "1\xE2\x80\xAF"
                           "012,5"})
    EXPECT_EQ(written(text, comma), "1012.5") << text;
  EXPECT_EQ(written("\xE2\x88\x92"
                    "0,5",
                    comma),
            "-0.5");
  EXPECT_EQ(written("1,5E+03", comma), "1.5e03");
}

TEST(WrittenNumber, IsNoneWhereTheMarksDoNotFit) {
  for (const char* text : {"12.5", "0.181", "1.01", "1234.567", "1.012.5", "1.0123", "12:30", "x",
                           "1,5,2", "2025-11-30"})
    EXPECT_EQ(written(text, comma), "none") << text;
}

// As Excel saves cells that are formatted as money, in Germany, the USA, Britain and Holland.
TEST(WrittenNumber, MayBeMoneyWhereTheColumnHasNoUnit) {
  EXPECT_EQ(written("1.100,50 €", comma), "1100.50");
  EXPECT_EQ(written("$0.31", point), "0.31");
  EXPECT_EQ(written("-£40.50", point), "-40.50");
  EXPECT_EQ(written("€ -40,50", comma), "-40.50");
  for (const char* text : {"€", "31 ct", "0.31 €/MWh"}) EXPECT_EQ(written(text, point), "none");
  EXPECT_EQ(written("5 €", point, "kWh"), "none");
}

TEST(WrittenNumber, IsInTheUnitOfItsColumn) {
  EXPECT_EQ(written("62 W", point, "W"), "62");
  EXPECT_EQ(written("1.5 kW", point, "W"), "1.5e3");
  EXPECT_EQ(written("181.9 Wh", point, "kWh"), "181.9e-3");
  EXPECT_EQ(written("900 kJ", point, "kWh"), "0.25");
  EXPECT_EQ(written("90 min", point, "h"), "1.5");
  EXPECT_EQ(written("5,7 %", comma, "1"), "5.7e-2");
  EXPECT_EQ(written("512 MiB", point, "MiB"), "512");
  EXPECT_EQ(written("62 J", point, "W"), "none");
  EXPECT_EQ(written("62 W", point), "none");
}

}  // namespace number_test
}  // namespace parajoule::tables

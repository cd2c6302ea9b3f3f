#include "base/tables/moment.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::tables {
namespace moment_test {

std::int64_t nanoseconds(std::string_view text) {
  return moment_of(text).value_or(Moment{-1, false}).nanoseconds;
}

bool is_zoned(std::string_view text) { return moment_of(text).value_or(Moment{}).zoned; }

TEST(Moment, IsWhatDateSays) {
  // date -u -d '2025-11-30 10:11:12' +%s, and of a leap day
  EXPECT_EQ(nanoseconds("2025/11/30 10:11:12.345"), 1764497472345000000);
  EXPECT_EQ(nanoseconds("2025/11/30T10:11:12"), 1764497472000000000);
  EXPECT_EQ(nanoseconds("2024-02-29T23:59:59"), 1709251199000000000);
  EXPECT_EQ(nanoseconds("11-30-2025 10:11:12.5"), 1764497472500000000);
  EXPECT_EQ(nanoseconds("2025-11-30T10:11:12+01:00"), 1764493872000000000);
  EXPECT_EQ(nanoseconds("2025-11-30 10:11:12.5Z"), 1764497472500000000);
  EXPECT_TRUE(is_zoned("2025-11-30 10:11:12Z"));
  EXPECT_FALSE(is_zoned("2025-11-30 10:11:12"));
  EXPECT_EQ(nanoseconds_of("1764497472.000000001"), 1764497472000000001);
}

TEST(Moment, IsNoneOfWhatIsNone) {
  for (const char* text :
       {"", "N/A", "2025-11-31 10:11:12", "2023-02-29 00:00:00", "2025-11-30",
        "2025-02-30 00:00:00", "2025-11-30 24:00:00", "2025-11-30 10:11", "2025-11-30 10:11:12 x",
        "1969-12-31 23:59:59", "2025-11-30 10:11:1", "2025-11-30 10:11:75", "9999-12-31 00:00:00",
        "30.11.2025 10:11:12", "11/30/2025 10:11:12"})
    EXPECT_FALSE(moment_of(text)) << text;
  for (const char* text : {"", "-1", "1e9", "1.x", "99999999999"})
    EXPECT_FALSE(nanoseconds_of(text)) << text;
}

TEST(Moment, ZonesAreSecondsEastOfGreenwich) {
  EXPECT_EQ(zone_of("UTC"), 0);
  EXPECT_EQ(zone_of("+01:00"), 3600);
  EXPECT_EQ(zone_of("-0530"), -19800);
  EXPECT_EQ(zone_of("UTC+1"), 3600);
  for (const char* text : {"", "CET", "1", "+15:00", "+01:60", "+130", "+01:3", "+45"})
    EXPECT_FALSE(zone_of(text)) << text;
}

std::string written(std::string_view text, DateOrder order = DateOrder::unknown) {
  const auto time = written_time(text, order);
  return time ? time->text : "";
}

TEST(WrittenTime, OfPeopleAndSpreadsheetsIsOneMoment) {
  for (const char* text : {"30.11.2025 10:11:12", "30.11.2025, 10:11:12", "2025.11.30 10:11:12",
                           "30 Nov 2025 10:11:12", "30-Nov-2025 10:11:12",
                           "November 30, 2025 10:11:12 AM", "So., 30. Nov. 2025 10:11:12 a.m.",
                           "2025-11-30T10:11:12", "30NOV2025 10:11:12", "Sun Nov 30 10:11:12 2025"})
    EXPECT_EQ(written(text), "2025-11-30T10:11:12") << text;
  for (const char* text : {"11/30/2025 10:11:12", "11/30/2025 10:11:12 AM", "30.11.2025 10:11:12"})
    EXPECT_EQ(written(text, DateOrder::month_first), "2025-11-30T10:11:12") << text;
  EXPECT_EQ(written("5/11/2025 9:05:07 pm", DateOrder::day_first), "2025-11-05T21:05:07");
  EXPECT_EQ(written("5/11/2025 12:05:07 AM", DateOrder::month_first), "2025-05-11T00:05:07");
  EXPECT_EQ(written("30.11.2025 10:11:12,345 +01:00"), "2025-11-30T10:11:12.345+01:00");
}

TEST(WrittenTime, CountsSince1970ByTheSizeOfTheNumber) {
  EXPECT_EQ(written("1764497472"), "2025-11-30T10:11:12Z");
  EXPECT_EQ(written("1764497472,25"), "2025-11-30T10:11:12.25Z");
  EXPECT_EQ(written("1764497472250"), "2025-11-30T10:11:12.250Z");
  EXPECT_EQ(written("1764497472250001"), "2025-11-30T10:11:12.250001Z");
  EXPECT_EQ(written("1764497472250001002"), "2025-11-30T10:11:12.250001002Z");
}

TEST(WrittenTime, HasTheDaysOfSpreadsheets) {
  // Excel: =TEXT(45991.4244444444,"yyyy-mm-dd hh:mm:ss") and, from 1904, 44529.4244444444
  EXPECT_EQ(written("45991.4244444444"), "2025-11-30T10:11:12");
  EXPECT_EQ(spreadsheet_time(44529.4244444444, true), "2025-11-30T10:11:12");
  EXPECT_EQ(spreadsheet_time(45991), "2025-11-30T00:00:00");
  EXPECT_EQ(written("45991.42"), "");  // 14 minutes long
}

TEST(WrittenTime, IsNoneThatNoCalendarHasOrThatCouldBeTwo) {
  for (const DateOrder order : {DateOrder::day_first, DateOrder::month_first})
    for (const char* text : {"30.02.2025 10:11:12",
                             "30/02/2025 00:00:00",
                             "02/30/2025 00:00:00",
                             "29 Feb 2025 00:00:00",
                             "30.11.25 10:11:12",
                             "11:12.3",
                             "10:11:12",
                             "13/13/2025 10:11:12",
                             "30.11.2025 13:11:12 PM",
                             "soon",
                             "",
                             "1000",
                             "30.11.2025 25:00:00",
                             "30.11.2025 10:11:1",
                             "30.11.2025 10:11.5",
                             "2025-11-45 10:11:12",
                             "30.11.2025 10:11:61",
                             "05/11/25 10:11:12",
                             "Nov 2025",
                             "30.11.2025 10:11:12 CET"})
      EXPECT_EQ(written(text, order), "") << text;
  EXPECT_EQ(written("05/11/2025 10:11:12"), "");
  const WrittenTime none{.clock = true, .seconds = true};
  EXPECT_FALSE(written_time("30.11.2025 10:11", DateOrder::unknown).value_or(none).seconds);
  EXPECT_FALSE(written_time("30.11.2025", DateOrder::unknown).value_or(none).clock);
}

}  // namespace moment_test
}  // namespace parajoule::tables

#include "runs/terminal/typed_period.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "metering/store/file_name.h"

namespace parajoule::terminal::typed_period_test {

using testing::HasSubstr;

/// Returns the begin and the end, or the error. It is noon on Wednesday, 7 January 2026.
std::string period_of(std::string_view text) try {
  using namespace std::chrono;
  const auto [begin, end] = parse_period("--since", text, sys_days(2026y / 1 / 7) + 12h);
  return store::written_utc(begin).substr(0, 16) + " " + store::written_utc(end).substr(0, 16);
} catch (const base::Error& error) {
  EXPECT_EQ(error.fault, base::Fault::usage);
  return error.what();
}

TEST(TypedPeriod, ADayLastsUntilMidnight) {
  for (const char* text : {"2026-01-05", "2026-1-5", "2026/01/05", "20260105", "5.1.2026",
                           "5 Jan 2026", "January 5, 2026", "jan 5 2026", "Monday", " mon "})
    EXPECT_EQ(period_of(text), "2026-01-05T00:00 2026-01-06T00:00") << text;
  EXPECT_EQ(period_of("wednesday"), period_of("today"));
  EXPECT_EQ(period_of("thursday"), period_of("2026-01-01"));
  EXPECT_EQ(period_of("yesterday"), period_of("2026-01-06"));
}

TEST(TypedPeriod, AMonthLastsUntilTheNext) {
  for (const char* text : {"2025-12", "Dec 2025"})
    EXPECT_EQ(period_of(text), "2025-12-01T00:00 2026-01-01T00:00") << text;
}

TEST(TypedPeriod, AMomentHasNoLength) {
  for (const char* text :
       {"2026-01-05 12:00", "2026-01-05T12:00:00.123Z", "2026-01-05 12:00 UTC",
        "2026-01-05T13:00+01:00", "2026-01-05 07:00 -0500", "2d", "48h", "2 days ago"})
    EXPECT_EQ(period_of(text), "2026-01-05T12:00 2026-01-05T12:00") << text;
  EXPECT_EQ(period_of("2 weeks ago"), period_of("14d"));
  EXPECT_EQ(period_of("1w"), period_of("7d"));
}

TEST(TypedPeriod, ARefusalNamesItsCause) {
  for (const char* text : {"2026-02-30", "2026-13-01", "2026-01-45", "2026-01-05 14:75"})
    EXPECT_THAT(period_of(text), HasSubstr("is not in the calendar or on the clock")) << text;
  for (const char* text : {"01/05/2026", "05-01-2026", "1/5/26"})
    EXPECT_THAT(period_of(text), HasSubstr("which number is the month")) << text;
  EXPECT_THAT(period_of("1m"), HasSubstr("minutes or months"));
  EXPECT_THAT(period_of("2 months ago"), HasSubstr("no fixed time"));
  for (const char* text : {"", "7", "2026", "soon", "-3d", "5.1.26", "12:00:00", "1e99w"})
    EXPECT_THAT(period_of(text), HasSubstr("--since: '" + std::string(text) + "' is not a date"));
}

}  // namespace parajoule::terminal::typed_period_test

#include "training/weather/time_text.h"

#include <gtest/gtest.h>

#include "base/error.h"

namespace parajoule::weather {
namespace time_text_test {

using namespace std::chrono;

sys_seconds at(int y, int m, int d, int h = 0) { return sys_days(year(y) / m / d) + hours(h); }

TEST(TimeText, IsReadInTheFormsThatFilesHave) {
  for (const char* text : {"1996-01-05 06:00", "1996-1-5 6:00:00.0", "1996 01 05 06:00",
                           "1996-01-05T06:00:00Z", "1996-01-05 06:00:00 UTC"})
    EXPECT_EQ(time_in(text), at(1996, 1, 5, 6)) << text;
  EXPECT_EQ(time_in("2016"), at(2016, 1, 1));
  EXPECT_EQ(time_in("1996-01-05 24:00"), at(1996, 1, 6));
  for (const char* text : {"", "soon", "1996-13-01", "1997-02-29", "1996-02-30", "1996-01-05 24:30",
                           "1996-01-05 06:00 +02:00", "1996-01-45", "1996 25 06", "19960105"})
    EXPECT_EQ(time_in(text), std::nullopt) << text;
}

TEST(TimeText, CountsFromTheOriginOfItsUnit) {
  EXPECT_EQ(TimeUnit("hours since 1900-01-01 00:00:00.0", "gregorian").time(1043136),
            at(2019, 1, 1));
  EXPECT_EQ(TimeUnit("days since 2000-02-28", "").time(1.25), at(2000, 2, 29, 6));
  EXPECT_EQ(TimeUnit("seconds since 1970-01-01", "proleptic_gregorian").time(1.6e9),
            at(2020, 9, 13, 12) + minutes(26) + seconds(40));
  EXPECT_EQ(TimeUnit("months since 1981-12-31", "").time(2), at(1982, 2, 28));
  // Source: cftime, num2date(17067072, ...). The usual calendar was Julian then.
  EXPECT_EQ(TimeUnit("hours since 1-1-1 00:00:0.0", "").time(17067072), at(1948, 1, 1));
}

TEST(TimeText, OtherCalendarsAndNumbersAreRefused) {
  EXPECT_THROW(TimeUnit("days since 2000-01-01", "noleap"), base::Error);
  EXPECT_THROW(TimeUnit("parsecs since 2000-01-01", ""), base::Error);
  EXPECT_THROW(TimeUnit("hours", ""), base::Error);
  EXPECT_THROW(TimeUnit("days since 2000-02-30", ""), base::Error);
  EXPECT_THROW(TimeUnit("days since 2000-01-01", "").time(1e300), base::Error);
}

TEST(TimeText, DatesWithThePartOfTheDayAreTimes) {
  const TimeUnit unit("day as %Y%m%d.%f", "standard");
  EXPECT_EQ(written(unit.time(20000229.25)), "2000-02-29 06:00");
  EXPECT_EQ(written(unit.time(19960105)), "1996-01-05 00:00");
  for (const double none : {20010229.0, 0.0, -1.0, 1e300})
    EXPECT_THROW(unit.time(none), base::Error);
}

}  // namespace time_text_test
}  // namespace parajoule::weather

#pragma once

// Times as files of weather write them. All are UTC.

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "training/weather/series.h"

namespace parajoule::weather {

/// "1996", "1996-01-05", "1996-1-5 06:00", "1996 01 05 06:00", "1996-01-05T06:00:00Z"; what is left
/// away is the earliest. Nothing if `text` is no such time, or of a time zone other than UTC.
std::optional<std::chrono::sys_seconds> time_in(std::string_view text);

/// "1996-01-05 06:00".
std::string written(std::chrono::sys_seconds time);

/// `begin` and `steps` intervals more. Of months: the same day of the month, or its last.
std::chrono::sys_seconds after(std::chrono::sys_seconds begin, const Interval& interval,
                               std::int64_t steps);

/// What the numbers of a time coordinate mean: "hours since 1900-01-01 00:00" (CF conventions 1.10,
/// section 4.4), or "day as %Y%m%d.%f", which CDO writes: 20000131.25.
class TimeUnit {
 public:
  /// Whether `text` looks like one.
  static bool is_one(std::string_view text);

  /// `calendar` as in the attribute of that name; empty: the usual one, which is Julian before 15
  /// October 1582. Throws Error{input} for calendars of other lengths.
  TimeUnit(std::string_view text, std::string_view calendar);

  /// To the second. Throws Error{input} if `value` is no time between the years 1 and 9999.
  std::chrono::sys_seconds time(double value) const;

 private:
  std::string text_;
  std::chrono::sys_seconds origin_;
  double seconds_ = 0;  ///< one of the unit, if it has a length
  int months_ = 0;      ///< one of the unit otherwise
  bool dates_ = false;  ///< numbers are dates, with the part of the day
};

}  // namespace parajoule::weather

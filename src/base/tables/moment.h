#pragma once

// Moments as texts have them.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/tables/notation.h"

namespace parajoule::tables {

/// Nanoseconds since 1970. Whole numbers: differences of doubles of this size lose seven digits.
struct Moment {
  std::int64_t nanoseconds;
  bool zoned;  ///< the text says its zone; else it is what the clock on the wall showed
};

/// As programs write them: `2025-11-30T10:11:12.5+01:00`, `2025/11/30 10:11:12.500`, and
/// `11-30-2025 10:11:12.500`, which is that of SPEC's PTDaemon alone; between 1970 and 2255.
std::optional<Moment> moment_of(std::string_view text);

/// Seconds since 1970, as `1764497472.25`.
std::optional<std::int64_t> nanoseconds_of(std::string_view seconds);

/// Seconds east of Greenwich: `Z`, `UTC`, `GMT`, `+01:00`, `-0530`, `+1`, `UTC+1`.
std::optional<double> zone_of(std::string_view text);

/// A time as people and spreadsheets write it, made one for `moment_of`.
struct WrittenTime {
  std::string text = {};  ///< 2025-11-30T10:11:12.5+01:00
  bool clock = true;      ///< it has a time of day
  bool seconds = true;    ///< it says more than the minute
};

/// `30.11.2025 10:11:12,5`, `11/30/2025 10:11 PM`, `30 Nov 2025 10:11:12`, `Sun Nov 30 10:11:12
/// 2025`, seconds, milliseconds, microseconds and nanoseconds since 1970, days of a spreadsheet
/// (45991.42444). Of `05/11/2025` it takes what `order` says; with `DateOrder::unknown` it is none.
/// Years have four digits.
std::optional<WrittenTime> written_time(std::string_view text, DateOrder order);

/// `1.764.497.472,25`, milliseconds, microseconds and nanoseconds since 1970 as seconds, plain:
/// `1764497472.25`. From 2001 to 2286.
std::optional<std::string> written_seconds(std::string_view text);

/// Days since 30 December 1899, or 1 January 1904, as a spreadsheet counts them (ECMA-376-1,
/// 18.17.4.1), to the millisecond: `2025-11-30T10:11:12.345`. From 1 to 2,958,465.
std::string spreadsheet_time(double days, bool from_1904 = false);

}  // namespace parajoule::tables

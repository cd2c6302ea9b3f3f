#pragma once

// Numbers, moments and names of metrics as a person reads them.

#include <string>
#include <string_view>

#include "base/quantity.h"

namespace parajoule::terminal {

/// Four significant digits without an exponent where that is readable: 0.01235, 12.35, 1234567.
std::string rounded(double value);

/// The same with its uncertainty, which is rounded up. Both end at its second digit, or sooner:
/// 660 ± 330, 12.35 ± 0.02. 0 stands for one that is not known, and is left out.
std::string rounded(double value, double uncertainty);

/// The decimal places that show `digits` significant digits, at most `most`; none for 0.
int decimals(double value, int digits, int most = 8);

/// Rounded to so many digits, and never with an exponent.
std::string to_digits(double value, int digits);

/// Returns 1200 for 1234.
double to_two_digits(double value);

/// Three digits of a prediction: 0.290, 29.6, 1234, 0.
std::string three_digits(double value);

/// A price without a currency: 108, 1.23, under 0.01.
std::string money_text(double amount);
/// Three digits: 41.2 g, 137 kg, 2.50 t.
std::string mass_text(double grams);

/// 12.3 s, 2 min 04 s, 3 h 02 min 05 s.
std::string spoken(base::Seconds time);

/// 0:12, 2:04, 3:02:05: for narrow columns.
std::string clock(base::Seconds time);

/// Two digits of a prediction: 1.5 h.
std::string approximate_time(base::Seconds time);
/// The same with its interval: 48 min (44 - 67), 75 min (70 min - 1.6 h).
std::string approximate_time(base::Seconds time, base::Seconds low, base::Seconds high);

/// A time that somebody set, not rounded: 72 min, 2.7 h, 2 h 44 min.
std::string exact_time(base::Seconds time);

using Hours = std::chrono::duration<double, std::chrono::hours::period>;
/// For a sentence: 4 h 3 min, 20.5 min, 18.3 s.
std::string time_in_prose(Hours time);

/// Four digits of a step: 9 ms, 12.5 µs.
std::string step_time(base::Seconds time);
/// The same for a whole run: 9 ms, 2 min 04 s, 12.35 h.
std::string run_time(base::Seconds time);

/// 12.34 %, of a fraction.
std::string percent(double fraction);

/// The SI prefix before a unit, and what it stands for.
struct Prefix {
  double factor;
  std::string_view sign;  ///< `k`; none for 1
};

/// The largest one that `value` fills, from nano to peta; `nearly`: the part of it that is enough,
/// as the rest is rounded away.
Prefix prefix_of(double value, double nearly = 1);

/// Four digits, with a prefix from kilo on: 12.35 kWh, 0.5 Wh.
std::string amount(double value, std::string_view unit);

std::string watt_hours(base::Joules energy);

/// 2025-11-30 10:11:12 UTC out of 2025-11-30T10:11:12.123Z; other text as it is.
std::string spoken_utc(std::string_view moment);

/// top-1 error, of top1_error; other names as they are.
std::string metric_name(std::string_view metric);

}  // namespace parajoule::terminal

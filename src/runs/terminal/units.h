#pragma once

// A predicted quantity, with three digits, in the largest of several units that it fills.

#include <array>
#include <span>
#include <string>
#include <string_view>

namespace parajoule::terminal::units {

struct Unit {
  double size;            ///< in seconds, joules, watts or bytes
  std::string_view name;  ///< with the space before it
};
using Scale = std::span<const Unit>;  ///< in rising order

inline constexpr std::array<Unit, 5> times{
    {{1e-3, " ms"}, {1, " s"}, {60, " min"}, {3600, " h"}, {86400, " days"}}};
inline constexpr std::array<Unit, 4> watt_hours{
    {{3600, " Wh"}, {3.6e6, " kWh"}, {3.6e9, " MWh"}, {3.6e12, " GWh"}}};
inline constexpr std::array<Unit, 3> joules{{{1, " J"}, {1e3, " kJ"}, {1e6, " MJ"}}};
inline constexpr std::array<Unit, 2> watts{{{1, " W"}, {1e3, " kW"}}};
inline constexpr std::array<Unit, 1> plain{{{1, ""}}}, hours{{{3600, ""}}}, percent{{{0.01, " %"}}},
    gibibytes{{{1 << 30, " GiB"}}};

/// 12.3 days, 40400 GWh.
std::string in(Scale units, double value);

/// The same with an interval, in the unit of the value: 1.10 h (0.900 to 1.30).
std::string in(Scale units, double value, double low, double high);

/// 512, 8.03 billion, 1 trillion.
std::string count_in_words(double count);

}  // namespace parajoule::terminal::units

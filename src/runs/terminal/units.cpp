#include "runs/terminal/units.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "runs/terminal/numbers.h"

namespace parajoule::terminal::units {
namespace {

Unit largest_filled(Scale units, double value) {
  const auto above = std::ranges::upper_bound(units, value, {}, &Unit::size);
  return above == units.begin() ? units.front() : above[-1];
}

std::string digits_of(double value) {
  const double step = value < 1000 ? 0 : std::pow(10, std::floor(std::log10(value)) - 2);
  return to_digits(step > 0 ? std::round(value / step) * step : value, 3);
}

}  // namespace

std::string in(Scale units, double value) {
  const Unit unit = largest_filled(units, value);
  return digits_of(value / unit.size) + std::string(unit.name);
}

std::string in(Scale units, double value, double low, double high) {
  const double size = largest_filled(units, value).size;
  return fmt::format("{} ({} to {})", in(units, value), digits_of(low / size),
                     digits_of(high / size));
}

std::string count_in_words(double count) {
  static constexpr std::array<Unit, 4> words{
      {{1, ""}, {1e6, " million"}, {1e9, " billion"}, {1e12, " trillion"}}};
  const Unit unit = largest_filled(words, count);
  if (unit.size == 1) return fmt::format("{:.0f}", count);
  return fmt::format("{:g}{}", std::round(count / unit.size * 100) / 100, unit.name);
}

}  // namespace parajoule::terminal::units

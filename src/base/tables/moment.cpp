#include "base/tables/moment.h"

#include <algorithm>
#include <array>
#include <chrono>

#include "base/parse.h"
#include "base/text.h"
#include "base/time_format.h"

namespace parajoule::tables {
namespace {

constexpr std::int64_t second = 1'000'000'000;
constexpr std::int64_t last_second = 9'000'000'000;  // in 2255: its nanoseconds still fit

/// The digits behind a point.
std::int64_t take_fraction(std::string_view& text) {
  std::int64_t nanoseconds = 0, unit = second;
  while (!text.empty() && text[0] >= '0' && text[0] <= '9') {
    unit /= 10;
    nanoseconds += unit * (text[0] - '0');
    text.remove_prefix(1);
  }
  return nanoseconds;
}

}  // namespace

std::optional<Moment> moment_of(std::string_view text) {
  constexpr std::size_t length = std::string_view("2025-11-30 10:11:12").size();
  if (text.size() < length) return {};
  std::array<char, length> uniform{};
  std::ranges::replace_copy(text.substr(0, length), uniform.begin(), '/', '-');
  std::ranges::replace(uniform, 'T', ' ');
  std::string_view front(uniform.data(), length);
  const auto time =
      base::take_time(front, {text[2] == '-' ? "%m-%d-%Y %H:%M:%S" : "%Y-%m-%d %H:%M:%S"});
  if (!time || !front.empty() || text[length - 3] != ':') return {};
  text.remove_prefix(length);
  std::int64_t fraction = 0;
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    fraction = take_fraction(text);
  }
  std::int64_t east = 0;
  if (!text.empty()) {
    const auto zone = zone_of(base::trimmed(text));
    if (!zone) return {};
    east = std::int64_t(*zone);
  }
  const std::int64_t whole = time->time_since_epoch().count() - east;
  if (whole < 0 || whole > last_second) return {};
  return Moment{whole * second + fraction, !text.empty()};
}

std::optional<std::int64_t> nanoseconds_of(std::string_view seconds) {
  const std::size_t point = seconds.find('.');
  const std::int64_t whole =
      base::parse_number<std::int64_t>(seconds.substr(0, point)).value_or(-1);
  if (whole < 0 || whole > last_second) return {};
  if (point == seconds.npos) return whole * second;
  std::string_view digits = seconds.substr(point + 1);
  const std::int64_t fraction = take_fraction(digits);
  if (!digits.empty()) return {};
  return whole * second + fraction;
}

std::optional<double> zone_of(std::string_view text) {
  if (text == "Z" || text == "z" || text == "UTC" || text == "GMT") return 0;
  if (text.starts_with("UTC") || text.starts_with("GMT")) text.remove_prefix(3);
  if (!text.starts_with('+') && !text.starts_with('-')) return {};
  const double sign = text[0] == '+' ? 1 : -1;
  text.remove_prefix(1);
  if (text.size() == 3 || (text.size() == 4 && text[2] == ':')) return {};  // `130`, `01:3`
  const auto offset = base::take_time(text, {text.size() < 3 ? "%H" : "%H:%M", "%H%M"});
  if (!offset || !text.empty() || offset->time_since_epoch() >= std::chrono::hours(15)) return {};
  return sign * double(offset->time_since_epoch().count());
}

}  // namespace parajoule::tables

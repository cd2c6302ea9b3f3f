#include "runs/terminal/numbers.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "metering/store/file_name.h"
#include "runs/terminal/units.h"

namespace parajoule::terminal {
namespace {

/// Of a time that is shown in whole seconds.
struct Split {
  long hours;
  long minutes;
  long seconds;
};

Split split(base::Seconds time) {
  const long whole = std::lround(std::clamp(time.count(), 0.0, 1e12));
  return {whole / 3600, whole / 60 % 60, whole % 60};
}

bool needs_exponent(double value) { return std::abs(value) < 1e-4 || std::abs(value) >= 1e15; }

struct TimeUnit {
  double seconds;
  std::string_view name;

  std::string two_digits(base::Seconds time) const {
    const double value = time.count() / seconds;
    return fmt::format("{:.{}f}", value, decimals(value, 2));
  }
};

TimeUnit time_unit(base::Seconds time) {
  if (time < std::chrono::seconds(90)) return {1, "s"};
  if (time < std::chrono::minutes(90)) return {60, "min"};
  return time < std::chrono::days(10) ? TimeUnit{3600, "h"} : TimeUnit{86400, "days"};
}

}  // namespace

int decimals(double value, int digits, int most) {
  if (value == 0 || !std::isfinite(value)) return 0;
  return std::clamp(digits - 1 - int(std::floor(std::log10(std::abs(value)))), 0, most);
}

std::string to_digits(double value, int digits) {
  return fmt::format("{:.{}f}", value, value == 0 ? digits - 1 : decimals(value, digits, 17));
}

double to_two_digits(double value) {
  if (value == 0 || !std::isfinite(value)) return value;
  const double unit = std::pow(10.0, std::floor(std::log10(std::abs(value))) - 1);
  return std::round(value / unit) * unit;
}

std::string three_digits(double value) { return fmt::format("{:.{}f}", value, decimals(value, 3)); }

std::string rounded(double value) {
  if (!std::isfinite(value)) return fmt::format("{}", value);
  if (value == 0) return "0";
  if (needs_exponent(value)) return fmt::format("{:.3e}", value);
  return fmt::format("{:.{}f}", value, decimals(value, 4));
}

std::string rounded(double value, double uncertainty) {
  if (uncertainty == 0) return rounded(value);  // nobody knows it: no number is sure to be exact
  constexpr double smallest_plain = 1e-8;
  const double size = std::max(std::abs(value), uncertainty);
  if (!std::isfinite(value) || !std::isfinite(uncertainty) || size < smallest_plain || size >= 1e15)
    return fmt::format("{} ± {}", rounded(value), rounded(uncertainty));
  const auto place_of = [](double number) { return int(std::floor(std::log10(number))); };
  const int place = std::max(place_of(uncertainty) - 1, std::min(0, place_of(size) - 3));
  const double unit = std::pow(10.0, place), nearest = std::round(value / unit) * unit;
  // A little less than the unit is let pass, which is the rounding of the division.
  const double up = std::max(0.0, std::ceil(uncertainty / unit - 1e-9)) * unit;
  return fmt::format("{0:.{2}f} ± {1:.{2}f}", nearest == 0 ? 0 : nearest, up, std::max(0, -place));
}

std::string money_text(double amount) {
  if (amount > 0 && amount < 0.005) return "under 0.01";
  return fmt::format("{:.{}f}", amount, decimals(amount, 3, 2));
}

std::string mass_text(double grams) {
  static constexpr std::array<units::Unit, 4> masses{
      {{1e-3, " mg"}, {1, " g"}, {1e3, " kg"}, {1e6, " t"}}};
  return units::in(masses, grams);
}

std::string spoken(base::Seconds time) {
  if (time > base::Seconds(0) && time < base::Seconds(0.05))
    return fmt::format("{:.2g} ms", 1e3 * time.count());
  if (time < base::Seconds(59.95)) return fmt::format("{:.1f} s", time.count());
  const auto [hours, minutes, seconds] = split(time);
  if (hours == 0) return fmt::format("{} min {:02} s", minutes, seconds);
  return fmt::format("{} h {:02} min {:02} s", hours, minutes, seconds);
}

std::string clock(base::Seconds time) {
  const auto [hours, minutes, seconds] = split(time);
  if (hours == 0) return fmt::format("{}:{:02}", minutes, seconds);
  return fmt::format("{}:{:02}:{:02}", hours, minutes, seconds);
}

std::string approximate_time(base::Seconds time) {
  const TimeUnit unit = time_unit(time);
  return fmt::format("{} {}", unit.two_digits(time), unit.name);
}

std::string approximate_time(base::Seconds time, base::Seconds low, base::Seconds high) {
  const TimeUnit unit = time_unit(time);
  const bool one_unit = time_unit(low).name == unit.name && time_unit(high).name == unit.name;
  const auto bound = [&](base::Seconds at) {
    return one_unit ? unit.two_digits(at) : approximate_time(at);
  };
  return fmt::format("{} ({} - {})", approximate_time(time), bound(low), bound(high));
}

std::string exact_time(base::Seconds time) {
  constexpr double noise = 1e-6;  // of a product such as 2.7 h
  const auto [unit, name] = time_unit(time);
  const double seconds = time.count(), tenths = std::round(10 * seconds / unit);
  if (unit == 1 || std::abs(tenths * unit / 10 - seconds) < noise)
    return fmt::format("{:.10g} {}", seconds / unit, name);
  const double whole = std::floor(seconds / unit);
  return fmt::format("{} {} {}", whole, name, exact_time(time - base::Seconds(whole * unit)));
}

std::string time_in_prose(Hours time) {
  const double seconds = time.count() * 3600, minutes = time.count() * 60;
  if (seconds < 120) return to_digits(seconds, 3) + " s";
  if (minutes < 120) return to_digits(minutes, 3) + " min";
  const auto whole = std::lround(minutes);
  return fmt::format("{} h {} min", whole / 60, whole % 60);
}

std::string step_time(base::Seconds time) {
  const double count = time.count();
  if (count >= 1 || count <= 0) return fmt::format("{:.4g} s", count);
  const Prefix prefix = prefix_of(std::max(count, 1e-6));
  return fmt::format("{:.4g} {}s", count / prefix.factor, prefix.sign);
}

std::string run_time(base::Seconds time) {
  if (time < std::chrono::minutes(1)) return step_time(time);
  if (time < std::chrono::hours(1)) return spoken(time);
  return fmt::format("{:.4g} h", base::hours(time));
}

std::string percent(double fraction) {
  return std::isfinite(fraction) ? fmt::format("{:.2f} %", 100 * fraction) : "not a number";
}

std::string metric_name(std::string_view metric) {
  if (metric == "top1_error") return "top-1 error";
  if (metric == "top5_error") return "top-5 error";
  return std::string(metric);
}

Prefix prefix_of(double value, double nearly) {
  static constexpr Prefix all[] = {{1e15, "P"}, {1e12, "T"}, {1e9, "G"},  {1e6, "M"}, {1e3, "k"},
                                   {1, ""},     {1e-3, "m"}, {1e-6, "µ"}, {1e-9, "n"}};
  for (const Prefix& prefix : all)
    if (std::abs(value) >= nearly * prefix.factor) return prefix;
  return {1, ""};
}

std::string amount(double value, std::string_view unit) {
  const Prefix prefix = prefix_of(std::max(std::abs(value), 1.0));
  return fmt::format("{:.4g} {}{}", value / prefix.factor, prefix.sign, unit);
}

std::string watt_hours(base::Joules energy) { return rounded(energy.value / 3600); }

std::string spoken_utc(std::string_view moment) {
  constexpr std::string_view form = "2025-11-30T10:11:12";
  if (moment == store::unknown_start) return "not known";
  if (moment.size() < form.size() || moment[10] != 'T') return std::string(moment);
  return fmt::format("{} {} UTC", moment.substr(0, 10), moment.substr(11, 8));
}

}  // namespace parajoule::terminal

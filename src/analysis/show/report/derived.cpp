#include "analysis/show/report/derived.h"

#include <cmath>
#include <vector>

#include "analysis/statistics/bootstrap.h"

namespace parajoule::report {
namespace {

/// Relative, of a product of powers of numbers that are independent.
std::optional<double> relative_deviation(const Point& point, energy::Ratio ratio) {
  double squares = 0;
  const auto add = [&](const std::optional<Measured>& number, int power) {
    if (power == 0) return true;
    if (!number->deviation) return false;
    const double relative = power * *number->deviation / number->mean;
    squares += relative * relative;
    return true;
  };
  if (!add(point.energy_kwh, ratio.energy) || !add(point.device_hours, ratio.hours)) return {};
  return std::sqrt(squares);
}

/// Of each repeat, where all are known; else empty.
std::vector<double> of_singles(const Point& point, energy::Ratio ratio) {
  std::vector<double> values;
  if (int(point.singles.size()) != point.repeats || point.repeats < 2) return values;
  for (const results::Single& run : point.singles)
    values.push_back(ratio.of(run.energy_kwh, run.device_hours));
  return values;
}

}  // namespace

std::optional<Derived> derived(const Point& point, energy::Ratio ratio) {
  if (ratio.energy != 0 && !point.energy_kwh) return {};
  if (ratio.hours != 0 && !point.device_hours) return {};
  double open = 0;
  const auto take = [&](const std::optional<Measured>& number, int power) {
    if (power == 0) return 1.0;
    open += number->half_unit / number->mean;
    return number->mean;
  };
  const double kilowatt_hours = take(point.energy_kwh, ratio.energy);
  const double value = ratio.of(kilowatt_hours, take(point.device_hours, ratio.hours));
  if (!std::isfinite(value)) return {};
  Derived result{.value = value, .half_unit = value * open};
  if (const auto values = of_singles(point, ratio); !values.empty()) {
    result.deviation = sample_of(values)->deviation;
    const statistics::Interval interval = statistics::interval_of_mean(values)->interval;
    result.half_width = (interval.high - interval.low) / 2;
  } else if (const auto relative = relative_deviation(point, ratio)) {
    result.deviation = *relative * value;
    result.half_width = statistics::half_width({value, result.deviation, point.repeats});
  }
  return result;
}

std::optional<Derived> energy_kwh(const Point& point) {
  return derived(point, {.factor = 1, .energy = 1, .hours = 0});
}
std::optional<Derived> device_hours(const Point& point) {
  return derived(point, {.factor = 1, .energy = 0, .hours = 1});
}

std::optional<Derived> wall_minutes(const Point& point) {
  if (point.wall) {
    Derived minutes{60 * point.wall->mean, 60 * point.wall->half_unit};
    if (point.wall->deviation) minutes.deviation = 60 * *point.wall->deviation;
    minutes.half_width = statistics::half_width({minutes.value, minutes.deviation, point.repeats});
    return minutes;
  }
  if (point.devices < 1) return {};
  return derived(point, {.factor = 60.0 / point.devices, .energy = 0, .hours = 1});
}

std::optional<Derived> energy_per_device_hour(const Point& point) {
  return derived(point, energy::kilowatt_hours_per_device_hour);
}

std::optional<Derived> millions_of_samples_per_device_hour(const Point& point) {
  if (!point.samples) return {};
  return derived(point, energy::per_device_hour(*point.samples / 1e6));
}

std::optional<Derived> samples_per_second_and_device(const Point& point) {
  if (!point.samples) return {};
  return derived(point, energy::per_device_hour(*point.samples / 3600));
}

std::optional<Derived> passes_per_device_hour(const Point& point) {
  if (!point.passes) return {};
  return derived(point, energy::per_device_hour(*point.passes));
}

std::optional<Derived> wh_per_1000_samples(const Point& point) {
  if (!point.samples || *point.samples <= 0) return {};
  return derived(point, energy::watt_hours_per_1000_samples(*point.samples));
}

std::optional<Derived> joules_per_token(const Point& point) {
  return point.tokens ? derived(point, {.factor = 3.6e6 / *point.tokens, .energy = 1, .hours = 0})
                      : std::nullopt;
}

std::optional<Derived> final_error(const Point& point) {
  if (!point.error) return {};
  const Sample sample{point.error->mean, point.error->deviation, point.repeats};
  return Derived{sample.mean, point.error->half_unit, half_width(sample), sample.deviation};
}

std::optional<Derived> perplexity(const Point& point) {
  if (!point.tokens || !point.error || point.error_name != "loss") return {};
  Sample sample{std::exp(point.error->mean), point.error->deviation, point.repeats};
  if (!std::isfinite(sample.mean)) return {};
  if (sample.deviation) *sample.deviation *= sample.mean;
  return Derived{sample.mean, 0, half_width(sample), sample.deviation};
}

std::optional<Derived> energy_per_node(const Point& point) {
  const auto nodes = point.nodes();
  if (!nodes) return {};
  return derived(point, {.factor = 1 / *nodes, .energy = 1, .hours = 0});
}

std::optional<Derived> speed_up(const Point& first, const Point& point, double ideal) {
  const auto base = samples_per_second_and_device(first),
             own = samples_per_second_and_device(point);
  if (!base || !own) return {};
  Derived result{.value = own->value / base->value * ideal, .half_unit = 0};
  result.half_unit = result.value * (own->half_unit / own->value + base->half_unit / base->value);
  if (first.behind != point.behind && own->half_width && base->half_width)
    result.half_width =
        result.value * std::hypot(*own->half_width / own->value, *base->half_width / base->value);
  return result;
}

std::optional<Derived> energy_delay(const Point& point) {
  if (point.devices < 1) return {};
  return derived(point, {.factor = 1.0 / point.devices, .energy = 1, .hours = 1});
}

}  // namespace parajoule::report

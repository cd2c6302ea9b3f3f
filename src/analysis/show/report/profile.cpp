#include "analysis/show/report/profile.h"

#include <algorithm>
#include <cmath>
#include <complex>
#include <numbers>
#include <unsupported/Eigen/FFT>

namespace parajoule::report {

using base::Seconds;

void Profiled::prepend(const Profiled& earlier) {
  if (earlier.of != of || earlier.label != label) return;
  const Seconds shift = energy.prepend(earlier.energy);
  for (Device& device : each) {
    const auto same = std::ranges::find(earlier.each, device.name, &Device::name);
    device.energy.prepend(same == earlier.each.end() ? earlier.energy.unknown() : same->energy);
  }
  const double added = (begin - earlier.begin - shift).count();
  for (Stretch& stretch : stretches) {
    stretch.from += added;
    stretch.to += added;
  }
  stretches.insert(stretches.begin(), earlier.stretches.begin(), earlier.stretches.end());
  begin = earlier.begin + shift;
  earlier_devices[earlier.end + shift] = earlier.devices;
  window = std::max(window, earlier.window);
  spacing = std::max(spacing, earlier.spacing);
  counted = counted && earlier.counted;
}

Seconds least_window(const Profiled& run) {
  if (run.counted) return 2 * run.spacing;
  return run.window >= run.spacing ? run.window : 10 * run.spacing;
}

std::vector<double> watts_over(const Profiled& run, Seconds window) {
  const double own = run.counted ? 0 : run.window.count();
  const double rest = std::sqrt(std::max(0.0, window.count() * window.count() - own * own));
  const Seconds half = std::max(Seconds(rest), run.spacing) / 2;
  std::vector<double> watts;
  const auto count = std::size_t(std::max(0.0, (run.end - run.begin) / window));
  for (std::size_t i = 0; i < count; ++i) {
    const Seconds middle = run.begin + (double(i) + 0.5) * window;
    const bool known =
        run.energy.knows(std::max(middle - half, run.begin), std::min(middle + half, run.end));
    const auto earlier = run.earlier_devices.lower_bound(middle);
    const int devices = earlier == run.earlier_devices.end() ? run.devices : earlier->second;
    watts.push_back(known ? run.energy.between(middle - half, middle + half).value /
                                (2 * half.count()) / devices
                          : std::nan(""));
  }
  return watts;
}

std::optional<Spectrum> spectrum(std::span<const double> watts, Seconds step) {
  std::size_t length = 16;
  while (length * 8 <= watts.size()) length *= 2;
  if (watts.size() < 2 * length) return {};
  std::vector<double> taper(length), power(length / 2, 0.0), part(length);
  double squares = 0;
  for (std::size_t i = 0; i < length; ++i) {
    const double wave = std::sin(std::numbers::pi * (double(i) + 0.5) / double(length));
    taper[i] = wave * wave;
    squares += taper[i] * taper[i];
  }
  Eigen::FFT<double> transform;
  std::vector<std::complex<double>> waves;
  int segments = 0;
  for (std::size_t from = 0; from + length <= watts.size(); from += length / 2, ++segments) {
    double mean = 0;
    for (std::size_t i = 0; i < length; ++i) mean += watts[from + i] / double(length);
    for (std::size_t i = 0; i < length; ++i) part[i] = taper[i] * (watts[from + i] - mean);
    transform.fwd(waves, part);
    for (std::size_t i = 0; i < power.size(); ++i) power[i] += std::norm(waves[i + 1]);
  }
  Spectrum found{.hertz = {}, .density = {}, .strongest_period = 0};
  for (std::size_t i = 0; i < power.size(); ++i) {
    found.hertz.push_back(double(i + 1) / (double(length) * step.count()));
    found.density.push_back(std::sqrt(2 * step.count() * power[i] / squares / segments));
  }
  const auto strongest = std::ranges::max_element(found.density) - found.density.begin();
  found.strongest_period = 1 / found.hertz[std::size_t(strongest)];
  return found;
}

int dips(std::span<const double> values, double watts) {
  int count = 0;
  for (std::size_t i = 1; i < values.size(); ++i)
    count += values[i - 1] >= watts && values[i] < watts;
  return count;
}

double quantile(std::span<const double> ordered, double part) {
  const double place = part * double(ordered.size() - 1);
  const auto at = std::size_t(place);
  const std::size_t next = std::min(at + 1, ordered.size() - 1);
  return ordered[at] + (place - double(at)) * (ordered[next] - ordered[at]);
}

}  // namespace parajoule::report

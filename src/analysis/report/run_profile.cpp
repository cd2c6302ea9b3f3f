// The power of a run's devices, as their sensors show it.

#include <algorithm>
#include <functional>

#include "analysis/report/profile.h"
#include "metering/energy/points.h"

namespace parajoule::report {
namespace {

constexpr std::size_t most_devices = 6;      // that a figure keeps apart
constexpr std::size_t most_moments = 20000;  // a second or less, in five hours

/// The middle one of the times between readings.
base::Seconds spacing_of(const energy::Series& series) {
  std::vector<double> between;
  for (std::size_t i = 1; i < series.rows.size(); ++i)
    if (!series.condensed || series.rows[i].at > series.rows[i - 1].at)
      between.push_back((series.rows[i].at - series.rows[i - 1].at).count());
  if (between.empty()) return base::Seconds(0);
  const auto middle = between.begin() + std::ptrdiff_t(between.size() / 2);
  std::ranges::nth_element(between, middle);
  return base::Seconds(*middle);
}

/// As for the run's energy: powers further apart are not bridged, so nobody knows what was between.
base::Seconds longest_bridge(const energy::Series& series) {
  return std::max(10 * spacing_of(series), base::Seconds(5));
}

/// Energy of one source from its first reading on: of a counter its growth, of power by trapezoids,
/// each value set back by half the time it is a mean of.
/// Known until `end` only if its last reading is near.
EnergyCurve curve_of(const energy::Series& series, base::Seconds end = base::Seconds(0)) {
  std::vector<EnergyCurve::Moment> moments;
  const bool counter = series.description.quantity == energy::Quantity::energy;
  const base::Seconds window = series.description.window.value_or(base::Seconds(0));
  const auto points = energy::points_of(series, counter ? base::Seconds(0) : window / 2);
  const base::Seconds longest = longest_bridge(series);
  for (std::size_t i = 0; i < points.size(); ++i) {
    const base::Watts watts{i == 0 ? 0 : (points[i].value + points[i - 1].value) / 2};
    const bool known = counter || i == 0 || points[i].at - points[i - 1].at <= longest ||
                       energy::is_mean(points, i);
    const base::Joules energy =
        i == 0    ? base::Joules{}
        : counter ? base::Joules{points[i].value - points[0].value}
        : known   ? moments.back().energy + watts * (points[i].at - points[i - 1].at)
                  : moments.back().energy;
    moments.push_back({points[i].at, energy, known});
  }
  if (!moments.empty() && end - moments.back().at > longest)
    moments.push_back({end, moments.back().energy, false});
  return EnergyCurve(std::move(moments));
}

/// The series that count in the total of a label.
std::vector<const energy::Series*> counted_series(const run::Run& run, energy::Label label) {
  std::vector<const energy::Series*> found;
  for (const run::Node& node : run.nodes)
    for (std::size_t i = 0; i < node.account.sources.size(); ++i)
      if (node.account.sources[i].counts && node.series[i].description.label == label)
        found.push_back(&node.series[i]);
  return found;
}

/// Several to a reading: sources are not read at the same moments, nor do phases begin there.
std::size_t moments_for(const std::vector<const energy::Series*>& all) {
  std::size_t most = 1;
  for (const energy::Series* series : all) most = std::max(most, series->rows.size());
  return std::min(4 * most, most_moments);
}

std::vector<Stretch> stretches_of(const run::Training& training, base::Seconds begin) {
  std::vector<Stretch> stretches;
  const std::vector<run::Attribution>& timeline = training.ranks.front().timeline;
  for (std::size_t i = 0; i < timeline.size(); ++i)
    for (const run::ActivityNames& names : run::activities) {
      const energy::Span window = training.windows[i];
      if (run::is_compute(names.activity) || !run::is_in_loop(names.activity) ||
          timeline[i][names.activity].time <= window.length() / 2)
        continue;
      const double from = (window.begin - begin).count(), to = (window.end - begin).count();
      if (!stretches.empty() && stretches.back().name == names.title && stretches.back().to >= from)
        stretches.back().to = to;
      else
        stretches.push_back({from, to, std::string(names.title)});
    }
  return stretches;
}

}  // namespace

std::optional<Profiled> profile_of(const run::Run& run) {
  const auto label = run.label();
  if (!label) return {};
  auto sources = counted_series(run, *label);
  const auto is_gpu = [](const energy::Series* each) {
    return each->description.device_kind == "gpu";
  };
  const bool gpus = std::ranges::any_of(sources, is_gpu);
  if (gpus) std::erase_if(sources, std::not_fn(is_gpu));
  std::erase_if(sources, [](const energy::Series* each) { return each->rows.size() < 2; });
  if (sources.empty()) return {};
  const energy::Span span = run.nodes.front().account.span;  // of a command, without idle time
  Profiled profile{.run = {run.header.name, run.header.id},
                   .of = gpus ? "GPUs" : "everything that is metered",
                   .devices = gpus ? int(sources.size()) : std::max(1, run.whole.ranks),
                   .begin = span.begin,
                   .end = span.end,
                   .energy = EnergyCurve({}),
                   .counted = true};
  std::vector<EnergyCurve> curves;
  base::Seconds last(0);
  for (const energy::Series* source : sources) last = std::max(last, source->rows.back().at);
  for (const energy::Series* source : sources) {
    curves.push_back(curve_of(*source, last));
    profile.begin = std::max(profile.begin, source->rows.front().at);
    // A device that was lost on the way does not end the run.
    if (last - source->rows.back().at <= longest_bridge(*source))
      profile.end = std::min(profile.end, source->rows.back().at);
    profile.window =
        std::max(profile.window, source->description.window.value_or(base::Seconds(0)));
    profile.spacing = std::max(profile.spacing, spacing_of(*source));
    profile.counted = profile.counted && source->description.quantity == energy::Quantity::energy;
    if (profile.each.size() < most_devices)
      profile.each.push_back({source->description.device, curves.back()});
  }
  if (profile.end <= profile.begin || profile.spacing <= base::Seconds(0)) return {};
  profile.energy = EnergyCurve::sum(curves, profile.begin, profile.end, moments_for(sources));
  if (run.training && run.training->has_phases)
    profile.stretches = stretches_of(*run.training, profile.begin);
  return profile;
}

}  // namespace parajoule::report

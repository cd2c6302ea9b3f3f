// The power of a run's devices, as their sensors show it.

#include <algorithm>
#include <functional>
#include <span>

#include "analysis/show/report/profile.h"
#include "metering/energy/curve.h"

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

/// A source that counts in a total.
struct CountedSource {
  const energy::Series* series;
  const energy::SourceCurve* curve;
  energy::Span span;               ///< of its node's account
  std::vector<energy::Span> gaps;  ///< which the total lacks
};

std::vector<energy::Span> gaps_between(const std::vector<energy::Piece>& pieces) {
  std::vector<energy::Span> gaps;
  for (std::size_t i = 1; i < pieces.size(); ++i)
    if (pieces[i].span.begin > pieces[i - 1].span.end)
      gaps.push_back({pieces[i - 1].span.end, pieces[i].span.begin});
  return gaps;
}

std::vector<CountedSource> counted_sources(const run::Run& run, energy::Label label) {
  std::vector<CountedSource> found;
  for (const run::Node& node : run.nodes)
    for (std::size_t i = 0; i < node.curves.size(); ++i) {
      if (!node.curves[i] || node.curves[i]->label() != label) continue;
      const auto window = node.account.sources[i].description.window;
      found.push_back({&node.series[i], node.curves[i].get(), node.account.span,
                       gaps_between(energy::pieces_of(node.series[i], window))});
    }
  return found;
}

/// Returns several moments to a reading, because sources are not read at the same moments, nor do
/// phases begin there. They divide `read` evenly, and reach to both ends of the accounts.
std::vector<base::Seconds> moments_for(std::span<const CountedSource> sources, energy::Span read) {
  std::size_t rows = 1;
  energy::Span whole = read;
  for (const CountedSource& source : sources) {
    rows = std::max(rows, source.series->rows.size());
    whole = {std::min(whole.begin, source.span.begin), std::max(whole.end, source.span.end)};
  }
  const std::size_t steps = std::min(4 * rows, most_moments);
  std::vector<base::Seconds> moments;
  if (whole.begin < read.begin) moments.push_back(whole.begin);
  for (std::size_t i = 0; i < steps; ++i)
    moments.push_back(read.begin + read.length() * (double(i) / double(steps)));
  moments.push_back(read.end);
  if (whole.end > read.end) moments.push_back(whole.end);
  return moments;
}

/// Samples the curves from which the run's total comes.
EnergyCurve sum_at(std::span<const base::Seconds> moments, std::span<const CountedSource> sources) {
  std::vector<EnergyCurve::Moment> sum;
  for (const base::Seconds at : moments) sum.push_back({.at = at, .energy = {}});
  for (const CountedSource& source : sources) {
    auto gap = source.gaps.begin();
    for (std::size_t i = 1; i < sum.size(); ++i) {
      sum[i].energy +=
          source.curve->between({source.span.begin, std::min(moments[i], source.span.end)});
      while (gap != source.gaps.end() && gap->end <= moments[i - 1]) ++gap;
      if (gap != source.gaps.end() && gap->begin < moments[i]) sum[i].known = false;
    }
  }
  return EnergyCurve(std::move(sum));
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
  auto sources = counted_sources(run, *label);
  const auto is_gpu = [](const CountedSource& each) {
    return each.series->description.device_kind == "gpu";
  };
  const bool gpus = std::ranges::any_of(sources, is_gpu);
  if (gpus) std::erase_if(sources, std::not_fn(is_gpu));
  std::erase_if(sources, [](const CountedSource& each) { return each.series->rows.size() < 2; });
  if (sources.empty()) return {};
  const energy::Span span = run.nodes.front().account.span;  // of a command, without idle time
  Profiled profile{.run = {run.header.name, run.header.id},
                   .of = gpus ? "GPUs" : "everything that is metered",
                   .devices = gpus ? int(sources.size()) : std::max(1, run.whole.ranks),
                   .begin = span.begin,
                   .end = span.end,
                   .energy = EnergyCurve({}),
                   .counted = true,
                   .label = *label};
  base::Seconds last(0);
  for (const CountedSource& source : sources) last = std::max(last, source.series->rows.back().at);
  for (CountedSource& source : sources) {
    const energy::Description& description = source.series->description;
    const std::vector<energy::Row>& rows = source.series->rows;
    const base::Seconds spacing = spacing_of(*source.series);
    profile.begin = std::max({profile.begin, source.span.begin, rows.front().at});
    // A device that was lost on the way does not end the run.
    if (last - rows.back().at <= energy::longest_bridge(spacing))
      profile.end = std::min({profile.end, source.span.end, rows.back().at});
    else
      source.gaps.push_back({rows.back().at, last});
    profile.window = std::max(profile.window, description.window.value_or(base::Seconds(0)));
    profile.spacing = std::max(profile.spacing, spacing);
    profile.counted = profile.counted && description.quantity == energy::Quantity::energy;
  }
  if (profile.end <= profile.begin || profile.spacing <= base::Seconds(0)) return {};
  // Beyond the time in which all are read, their sum has the energy but is no power of the run.
  for (CountedSource& source : sources) {
    source.gaps.insert(source.gaps.begin(), {base::Seconds::min(), profile.begin});
    source.gaps.push_back({profile.end, base::Seconds::max()});
  }
  const std::vector<base::Seconds> moments = moments_for(sources, {profile.begin, profile.end});
  profile.energy = sum_at(moments, sources);
  for (const CountedSource& source :
       std::span(sources).first(std::min(sources.size(), most_devices)))
    profile.each.push_back({source.series->description.device, sum_at(moments, {&source, 1})});
  if (run.training && run.training->has_phases)
    profile.stretches = stretches_of(*run.training, profile.begin);
  return profile;
}

}  // namespace parajoule::report

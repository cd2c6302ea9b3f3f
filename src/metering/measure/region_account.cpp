#include "metering/measure/region_account.h"

#include <algorithm>
#include <map>

namespace parajoule::measure {
namespace {

using base::Seconds;
using energy::Span;

/// Readings so far from a region still make its ends sharper.
constexpr Seconds around{10};

/// Spans that touch are put together: where several processes are in a region, the node's energy
/// is counted once. Of one without length there is nothing to tell.
std::vector<Span> joined(std::vector<Span> spans) {
  std::erase_if(spans, [](const Span& span) { return span.length() <= Seconds(0); });
  std::ranges::sort(spans, {}, &Span::begin);
  std::vector<Span> all;
  for (const Span& span : spans) {
    if (!all.empty() && span.begin <= all.back().end)
      all.back().end = std::max(all.back().end, span.end);
    else
      all.push_back(span);
  }
  return all;
}

/// A region is a part of the run, whatever its file says.
Span within(Span whole, Span part) {
  return {std::clamp(part.begin, whole.begin, whole.end),
          std::clamp(part.end, whole.begin, whole.end)};
}

/// The readings near a span, so that many short regions of a long run take no time.
energy::Series near(const energy::Series& series, Span span) {
  const auto& rows = series.rows;
  auto first = std::ranges::lower_bound(rows, span.begin - around, {}, &energy::Row::at);
  auto last = std::ranges::upper_bound(rows, span.end + around, {}, &energy::Row::at);
  if (first != rows.begin()) --first;
  if (last != rows.end()) ++last;
  return {series.description, {first, last}};
}

RegionEnergy energy_of(const std::vector<Span>& spans, const energy::Series& series) {
  RegionEnergy found{.device = series.description.device, .label = series.description.label};
  if (spans.empty()) return found;
  const energy::SourceAccount account =
      energy::account(near(series, {spans.front().begin, spans.back().end}), spans);
  found.energy = account.energy;
  found.uncertainty = account.uncertainty;
  found.covered = account.covered;
  return found;
}

}  // namespace

std::vector<Region> regions_of(std::span<const store::Phase> phases,
                               std::span<const energy::Series> series,
                               const energy::NodeAccount& whole, int node) {
  std::vector<Region> regions;
  std::map<std::string, std::vector<Span>> spans;
  for (const store::Phase& phase : phases) {
    auto& all = spans[phase.name];
    if (all.empty()) regions.push_back({.name = phase.name, .node = node});
    all.push_back(within(whole.span, {phase.begin, phase.end}));
  }
  for (Region& region : regions) {
    region.entered = std::int64_t(spans[region.name].size());
    const std::vector<Span> times = joined(spans[region.name]);
    for (const Span& span : times) region.time += span.length();
    for (std::size_t i = 0; i < series.size() && i < whole.sources.size(); ++i) {
      if (!energy::energetic(series[i].description)) continue;
      region.energies.push_back(energy_of(times, series[i]));
      region.energies.back().counts = whole.sources[i].counts;
    }
  }
  return regions;
}

}  // namespace parajoule::measure

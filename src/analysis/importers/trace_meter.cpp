// A trace has no energy of its own. It takes that of a meter's log, cut to the trace's time.

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include <fmt/format.h>

#include "analysis/importers/traces.h"
#include "metering/measure/training.h"
#include "metering/store/file_name.h"

namespace parajoule::importers {
namespace {

using base::Seconds;
using Readings = std::vector<store::Reading>;

store::Reading reading_between(const store::Reading& before, const store::Reading& after,
                               Seconds moment) {
  store::Reading reading = before.value ? after : before;
  if (before.value && after.value && after.seconds > before.seconds)
    reading.value = std::lerp(*before.value, *after.value,
                              (moment - before.seconds) / (after.seconds - before.seconds));
  reading.seconds = moment;
  return reading;
}

/// Returns the readings from 0 to `end`, with one at each end; none unless `all` reach that far.
Readings readings_until(const Readings& all, Seconds end) {
  const auto first = std::ranges::upper_bound(all, Seconds(0), {}, &store::Reading::seconds);
  const auto last = std::ranges::lower_bound(all, end, {}, &store::Reading::seconds);
  if (all.size() <= 2 || first == all.begin() || last == all.end()) return {};
  Readings part = {reading_between(first[-1], *first, Seconds(0))};
  part.insert(part.end(), first, last);
  part.push_back(reading_between(last[-1], *last, end));
  return part;
}

/// A gap's reading has no value, and energy needs two values in a row.
bool has_energy(const Readings& readings) {
  return std::ranges::adjacent_find(readings, [](const auto& reading, const auto& next) {
           return reading.value && next.value;
         }) != readings.end();
}

/// Returns the GPUs that do not count, of a log with more GPUs than there are traced ranks. That is
/// all of them unless the ranks' indices tell their own.
std::set<std::string> unused_gpus(const OldRun& log, const OldRun& trace) {
  const std::vector<measure::TrainingRank> ranks = measure::training_ranks(trace.settings);
  std::set<std::pair<std::string, int>> gpus;  // with their nodes
  for (const store::Source& source : log.sources)
    if (source.device_kind == "gpu") gpus.emplace(source.device, source.node);
  if (gpus.size() <= ranks.size()) return {};
  std::set<std::string> all;
  for (const auto& [name, node] : gpus) all.insert(name);
  std::set<std::string> unused = all;
  for (const measure::TrainingRank& rank : ranks)
    unused.erase(fmt::format("GPU {}", rank.fact("gpu_index")));
  std::erase_if(gpus, [&](const auto& gpu) { return unused.contains(gpu.first); });
  return gpus.size() <= ranks.size() ? unused : all;
}

std::string period_text(const OldRun& run, Seconds begin, Seconds end) {
  const auto utc = [&](Seconds moment) {
    return utc_of(std::llround((store::seconds_of_utc(run.started_utc) + moment.count()) * 1e3) *
                  1'000'000);
  };
  return fmt::format("from {} to {}", utc(begin), utc(end));
}

/// `end` is that of the trace. `covering` counts the sources with readings before and after it, and
/// `unbroken` those of them with energy in it.
std::string why_no_energy(const OldRun& log, const OldRun& trace, Seconds end, int covering,
                          int unbroken) {
  const std::string traced = period_text(trace, Seconds(0), end);
  if (unbroken > 0)
    return "it has more GPUs than there are traced ranks, and the trace does not tell theirs";
  if (covering > 0) return "its samples have a gap over the trace, which is " + traced;
  const auto [first, last] = std::ranges::minmax(log.readings, {}, &store::Reading::seconds);
  return fmt::format("it needs samples before and after the trace; it is {}, and the trace {}",
                     period_text(log, first.seconds, last.seconds), traced);
}

/// The trace's record has one node, on which each device needs a name of its own.
void add_source(store::Source source, Readings readings, const std::string& suffix, OldRun& trace) {
  source.device += suffix;
  if (source.part_of) *source.part_of += suffix;
  source.source = int(trace.sources.size());
  source.node = 0;
  for (store::Reading& reading : readings) reading.source = source.source;
  std::ranges::move(readings, std::back_inserter(trace.readings));
  trace.sources.push_back(std::move(source));
}

}  // namespace

std::optional<std::string> add_meter_log(const OldRun& log, OldRun& trace) {
  constexpr std::size_t fewest_readings = 10;
  if (log.started_utc.empty() || log.readings.empty()) return "it has no dated samples";
  const Seconds shift(store::seconds_of_utc(log.started_utc) -
                      store::seconds_of_utc(trace.started_utc));
  const Seconds end = std::ranges::max(trace.steps, {}, &store::Step::seconds).seconds;
  std::map<int, Readings> readings;
  for (const store::Reading& reading : log.readings)
    readings[reading.source].emplace_back(reading).seconds += shift;
  const std::set<std::string> unused = unused_gpus(log, trace);
  const std::size_t earlier_sources = trace.sources.size();
  std::size_t most_readings = 0;
  int covering = 0, unbroken = 0;
  for (const store::Source& source : log.sources) {
    Readings part = readings_until(readings[source.source], end);
    if (!part.empty()) ++covering;
    if (has_energy(part)) ++unbroken;
    if (!has_energy(part) || unused.contains(source.device)) continue;
    most_readings = std::max(most_readings, part.size() - 2);
    const bool is_alone = earlier_sources == 0 && log.nodes.size() < 2;
    add_source(source, std::move(part),
               is_alone ? "" : fmt::format(" ({}, node {})", log.name, source.node), trace);
  }
  if (trace.sources.size() == earlier_sources)
    return why_no_energy(log, trace, end, covering, unbroken);
  if (const std::string doubt = setting_of(log, "import.doubt"); !doubt.empty())
    add_doubt(trace, doubt);
  if (most_readings < fewest_readings)
    add_doubt(trace, fmt::format("{} has only {} readings within the trace, so the energy is rough",
                                 log.name, most_readings));
  if (unbroken < covering)
    add_doubt(trace, fmt::format("{} has a gap over the whole trace for {} of its {} sources",
                                 log.name, covering - unbroken, covering));
  if (!unused.empty())
    add_warning(trace, fmt::format("of the GPUs in {}, only those with the trace's indices count; "
                                   "CUDA_VISIBLE_DEVICES may have changed these",
                                   log.name));
  return {};
}

}  // namespace parajoule::importers

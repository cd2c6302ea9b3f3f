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

/// Returns the log's GPUs that no rank used. They can be told only if it has more than the ranks.
std::set<std::string> unused_gpus(const OldRun& log, const OldRun& trace) {
  const std::vector<measure::TrainingRank> ranks = measure::training_ranks(trace.settings);
  std::set<std::string> gpus;
  for (const store::Source& source : log.sources)
    if (source.device_kind == "gpu") gpus.insert(source.device);
  if (gpus.size() <= ranks.size()) return {};
  const std::size_t all = gpus.size();
  for (const measure::TrainingRank& rank : ranks)
    gpus.erase(fmt::format("GPU {}", rank.fact("gpu_index")));
  return gpus.size() < all ? gpus : std::set<std::string>();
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

bool add_meter_log(const OldRun& log, OldRun& trace) {
  constexpr std::size_t fewest_readings = 10;
  if (log.started_utc.empty()) return false;
  const Seconds shift(store::seconds_of_utc(log.started_utc) -
                      store::seconds_of_utc(trace.started_utc));
  const Seconds end = std::ranges::max(trace.steps, {}, &store::Step::seconds).seconds;
  std::map<int, Readings> readings;
  for (const store::Reading& reading : log.readings)
    readings[reading.source].emplace_back(reading).seconds += shift;
  const std::set<std::string> unused = unused_gpus(log, trace);
  const std::size_t earlier_sources = trace.sources.size();
  std::size_t most_readings = 0;
  for (const store::Source& source : log.sources) {
    Readings part = readings_until(readings[source.source], end);
    if (part.empty() || unused.contains(source.device)) continue;
    most_readings = std::max(most_readings, part.size() - 2);
    const bool is_alone = earlier_sources == 0 && log.nodes.size() < 2;
    add_source(source, std::move(part),
               is_alone ? "" : fmt::format(" ({}, node {})", log.name, source.node), trace);
  }
  if (trace.sources.size() == earlier_sources) return false;
  if (const std::string doubt = setting_of(log, "import.doubt"); !doubt.empty())
    add_doubt(trace, doubt);
  if (most_readings < fewest_readings)
    add_doubt(trace, fmt::format("{} has only {} readings within the trace, so the energy is rough",
                                 log.name, most_readings));
  if (!unused.empty())
    add_warning(trace, fmt::format("of the GPUs in {}, only those with the trace's indices count; "
                                   "CUDA_VISIBLE_DEVICES may have changed these",
                                   log.name));
  return true;
}

}  // namespace parajoule::importers

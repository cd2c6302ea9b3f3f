#include <algorithm>
#include <cmath>

#include "analysis/run/load_many_nodes.h"
#include "analysis/run/recent.h"
#include "metering/energy/condense.h"
#include "metering/measure/joined_record.h"
#include "metering/store/contents.h"
#include "metering/store/overview.h"

namespace parajoule::run {

namespace {

using base::Seconds;

/// Returns each source's last value, or for energy and power the watts of its last five seconds.
std::map<int, double> latest_values(const store::Reader& record, const Run& run, Seconds now) {
  constexpr Seconds oldest{30}, averaged{5};
  std::map<int, energy::Series> recent;
  record.each_recent<store::Reading>(now - oldest, [&](const store::Reading& row) {
    if (row.value) recent[row.source].rows.push_back(store::meter_row(row, 0));
  });
  std::map<int, double> values;
  for (const Node& node : run.nodes)
    for (std::size_t i = 0; i < node.series.size(); ++i) {
      energy::Series& series = recent[node.source_numbers[i]];
      if (series.rows.empty()) continue;
      series.description = node.series[i].description;
      std::ranges::stable_sort(series.rows, {}, &energy::Row::at);
      const energy::Row& last = series.rows.back();
      if (!energy::energetic(series.description))
        values[node.source_numbers[i]] = std::get<double>(last.reading);
      else if (const auto power = energy::account(series, {last.at - averaged, last.at}).mean_power)
        values[node.source_numbers[i]] = power->value;
    }
  return values;
}

GpuNow gpu_now(const Node& node, const Gpu& gpu, const std::map<int, double>& values) {
  GpuNow now{{}, &node, &gpu};
  for (const std::size_t place : gpu.sources) {
    const energy::Description& source = node.series[place].description;
    const auto value = values.find(node.source_numbers[place]);
    if (source.device != gpu.device || value == values.end()) continue;
    if (energy::energetic(source) && !now.watts) now.watts = value->second;
    if (source.unit == energy::busy_unit) now.utilisation = value->second;
    if (source.quantity == energy::Quantity::memory) now.memory_bytes = value->second;
    if (source.quantity == energy::Quantity::temperature && !now.celsius)
      now.celsius = value->second;
  }
  return now;
}

void add_recent_phases(const store::Reader& record, const Attempt& attempt, Recent& recent) {
  std::map<int, Seconds> ends;
  for (const int process : attempt.processes) ends[process] = recent.span.begin;
  Seconds in_phases{0}, all{0};
  record.each_recent<store::Phase>(recent.span.begin, [&](const store::Phase& phase) {
    if (!ends.contains(phase.rank)) return;
    const Seconds time = phase.end - std::max(phase.begin, recent.span.begin);
    recent.shares[activity_of(phase.name)] += time.count();
    in_phases += time;
    ends[phase.rank] = std::max(ends[phase.rank], phase.end);
  });
  for (const auto& [process, end] : ends) all += end - recent.span.begin;
  recent.shares[Activity::between_steps] += std::max(0.0, (all - in_phases).count());
  constexpr Seconds on_the_way{5};
  for (const auto& [process, end] : ends)
    if (const Seconds silent = recent.now - end; silent > on_the_way) {
      recent.shares[Activity::end] += silent.count();
      all += silent;
    }
  for (auto& [activity, share] : recent.shares) share = all > Seconds(0) ? share / all.count() : 0;
}

/// A rank's speed is taken between its first and last step, or until now if the next is overdue.
void add_recent_speed(const store::Reader& record, const Run& run, Recent& recent) {
  struct Count {
    double steps = 0, samples = 0;
    energy::Span span{Seconds::max(), Seconds(0)};
  };
  std::map<int, Count> counts;
  record.each_recent<store::Step>(recent.span.begin, [&](const store::Step& step) {
    Count& count = counts[step.rank];
    count = {count.steps + 1,
             count.samples + double(step.samples),
             {std::min(count.span.begin, step.seconds), std::max(count.span.end, step.seconds)}};
  });
  const bool is_waiting_for_steps =
      store::may_be_running(run.standing) || run.job.attempts.back().hang.time > Seconds(0);
  for (auto& [process, count] : counts) {
    const Seconds overdue = Seconds(2) + 2 * count.span.length() / std::max(1.0, count.steps - 1);
    if (is_waiting_for_steps && recent.now - count.span.end > overdue) count.span.end = recent.now;
    if (count.span.length() <= Seconds(0)) continue;
    const double speed = (count.steps - 1) / count.span.length().count();
    recent.steps_per_second = std::max(recent.steps_per_second, speed);
    if (run.training->samples > 0 && !run.without_samples.contains(process))
      recent.samples_per_second += speed * count.samples / count.steps;
  }
}

LiveRun live_run_in_detail(const std::filesystem::path& file) {
  const store::Reader record = measure::open_record(file);
  LiveRun live{.age = record.contents().age()};
  live.run = load_run(record, Basis::overview);
  live.recent = load_recent(record, live.run);
  return live;
}

}  // namespace

Recent load_latest_readings(const store::Reader& record, const Run& run) {
  Recent recent{.now = record.metered().second};
  const std::map<int, double> values = latest_values(record, run, recent.now);
  for (const Node& node : run.nodes) {
    if (node.series.empty()) continue;
    for (const Gpu& gpu : node.gpus) recent.gpus.push_back(gpu_now(node, gpu, values));
    for (std::size_t i = 0; i < node.account.sources.size(); ++i)
      if (const energy::SourceAccount& source = node.account.sources[i];
          source.counts && values.contains(node.source_numbers[i]))
        recent.last_second.energy(source.description.label).value +=
            values.at(node.source_numbers[i]);
  }
  return recent;
}

Recent load_recent(const store::Reader& record, const Run& run) {
  Recent recent = load_latest_readings(record, run);
  if (!run.training) return recent;
  // Thinned phases share their rows by the minute.
  const Seconds since(60 * (std::round(recent.now.count() / 60) - 5));
  const Attempt& attempt = run.job.attempts.back();
  recent.span = {std::min(recent.now, std::max(since, attempt.span.begin + attempt.start_up.time)),
                 recent.now};
  add_recent_phases(record, attempt, recent);
  add_recent_speed(record, run, recent);
  return recent;
}

LiveRun load_live_run(const std::filesystem::path& file) {
  if (auto nodes = ManyNodes::of(file))
    if (auto live = std::move(*nodes).live_run()) return *std::move(live);
  return live_run_in_detail(file);
}

}  // namespace parajoule::run

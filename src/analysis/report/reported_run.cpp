#include "analysis/report/reported_run.h"

#include <algorithm>
#include <cmath>

#include "analysis/report/run_point.h"

namespace parajoule::report {
namespace {

/// The traffic of a run is unknown if that of a server is.
void count_servers(const RunRanks& run, Point& point) {
  for (const RankWork& rank : run.ranks) {
    if (!rank.server) continue;
    ++point.servers;
    if (point.sent_bytes && rank.sent_bytes)
      *point.sent_bytes += *rank.sent_bytes;
    else
      point.sent_bytes.reset();
  }
}

double mean_or_zero(const std::optional<Measured>& number) { return number ? number->mean : 0; }

void prepend_evaluations(const Point& before, Point& point) {
  std::vector<Evaluation> all;
  if (!before.evaluations.empty()) all = before.evaluations.front();
  for (const auto& run : point.evaluations)
    for (Evaluation evaluation : run) {
      evaluation.wall_hours += mean_or_zero(before.wall);
      evaluation.energy_kwh += mean_or_zero(before.energy_kwh);
      evaluation.start_up_hours += before.start_up_hours.value_or(0);
      all.push_back(evaluation);
    }
  if (!all.empty()) point.evaluations = {std::move(all)};
  if (point.error) return;
  point.error = before.error;
  point.error_name = before.error_name;
}

/// `before.partial` is not taken over: the meters of a lost host end before its generation does.
void prepend(const Point& before, bool is_command, Point& point) {
  prepend_evaluations(before, point);
  const double hours = point.wall_hours().value_or(0) + before.wall_hours().value_or(0);
  const double first = mean_or_zero(before.device_hours), rest = mean_or_zero(point.device_hours);
  if (first + rest > 0)
    point.waiting =
        (before.waiting.value_or(0) * first + point.waiting.value_or(0) * rest) / (first + rest);
  if (!before.whole_kwh) point.whole_kwh.reset();
  for (const auto number :
       {&Point::energy_kwh, &Point::whole_kwh, &Point::device_hours, &Point::wall})
    if (point.*number) (point.*number)->mean += mean_or_zero(before.*number);
  for (const auto number : {&Point::samples, &Point::tokens, &Point::passes, &Point::sent_bytes,
                            &Point::start_up_hours})
    if (before.*number) point.*number = (point.*number).value_or(0) + *(before.*number);
  if (is_command) point.wall = Measured{.mean = hours};
  for (const auto& [kind, energy] : before.kinds) point.kinds[kind] += energy;
  if (point.energy_kwh && !before.energy_kwh && before.samples)
    point.partial.emplace_back("a generation has no such energy");
  if (point.samples && point.epochs) point.data_set = std::round(*point.samples / *point.epochs);
  point.peak_bytes = std::max(point.peak_bytes, before.peak_bytes);
  point.devices = before.devices;
  point.devices_per_node = before.devices_per_node;
  point.local_batch = before.local_batch;
  point.behind.push_back(before.behind.front());
  point.ids.push_back(before.ids.front());
  point.has_steps |= before.has_steps;
  (is_command ? point.was_continued : point.ranks_changed) = true;
}

}  // namespace

ReportedRun reported_run(const store::Reader& record, const run::Run& loaded) {
  ReportedRun run{.point = point_of(record, loaded),
                  .rows = {},
                  .digest = digest_of(loaded),
                  .ranks = {ranks_of(loaded)}};
  count_servers(run.ranks.front(), run.point);
  run.rows = with_energies(record, loaded, run.point);
  return run;
}

void prepend_generation(const store::Reader& record, ReportedRun& run) {
  const ReportedRun before = reported_run(record, run::load_run(record));
  const bool is_command = record.run().kind == store::Kind::measure;
  for (const Point& row : before.rows) {
    if (!is_command || std::ranges::count(run.rows, row.label, &Point::label) > 0) continue;
    Point& lacking = *run.rows.insert(run.rows.begin(), run.point);
    lacking.label = row.label;
    lacking.energy_kwh = Measured{.mean = 0};
    lacking.partial.emplace_back("the last attempt has no such energy");
  }
  prepend(before.point, is_command, run.point);
  for (Point& row : run.rows) {
    const auto same = std::ranges::find(before.rows, row.label, &Point::label);
    prepend(same == before.rows.end() ? before.point : *same, is_command, row);
  }
  run.digest.add_generation(before.digest);
  for (RunRanks& later : run.ranks) {
    ++later.generation;
    later.is_command = is_command;
  }
  run.ranks.push_back(before.ranks.front());
}

}  // namespace parajoule::report

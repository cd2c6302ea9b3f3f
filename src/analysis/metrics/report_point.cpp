#include "analysis/metrics/report_point.h"

#include <algorithm>
#include <cmath>
#include <map>

#include <fmt/format.h>

#include "analysis/metrics/record_ranks.h"
#include "analysis/metrics/report_traced.h"
#include "metering/measure/account.h"
#include "metering/store/stages.h"
#include "runs/terminal/numbers.h"

namespace parajoule::metrics {
namespace {

using report::Measured;
using report::Point;

std::optional<double> number_in(const store::Reader& record, std::string_view key) {
  const auto number = number_setting(record, key);
  return number > 0.0 ? number : std::nullopt;
}

/// The kind of GPU, as its sensor names it, else the processors of the first node.
std::string hardware_of(const store::Reader& record) {
  for (const char* const key :
       {"hardware", "machine", "rank.0.gpu_name"})  // a rehearsal has "machine"
    if (const auto told = record.setting(key)) return *told;
  for (const store::Source& source : record.rows<store::Source>())
    if (source.device_kind == "gpu" && record.setting("device_used") != "cpu")
      return gpu_model(source);
  const auto nodes = record.rows<store::Node>();
  const bool told = !nodes.empty() && nodes.front().cpus > 0;  // not of an imported run
  return !told ? "" : fmt::format("{} processors", nodes.front().cpus);
}

/// How many ranks each one with steps stands for: a rehearsal writes down only the first, but tells
/// the samples of all that train.
double ranks_for_one(const store::Reader& record, const store::Stretch& work) {
  const auto per_step = number_in(record, "rehearsal.samples_per_step");
  const auto steps = number_in(record, "rehearsal.steps");
  return per_step && steps && work.samples > 0 ? *per_step * *steps / double(work.samples) : 1;
}

/// What the ranks did, over all of them.
void add_work(const store::Stretch& work, double ranks_for_one, Point& point) {
  if (work.samples > 0) point.samples = double(work.samples) * ranks_for_one;
  if (work.passes > 0) point.passes = double(work.passes) * ranks_for_one;
  if (work.passes == 0 || work.length() <= base::Seconds(0) || work.devices == 0) return;
  if (work.sent_bytes > 0) point.sent_bytes = double(work.sent_bytes) * ranks_for_one;
  // Steps lack the wait after a rank's last one, and some records have no phases.
  const auto phase = std::ranges::find_if(work.shares, [](const store::Share& share) {
    return share.phase == "exposed_communication" || share.phase == "pipeline_bubble";
  });
  point.waiting = std::max(work.waited / (work.length() * work.devices),
                           phase == work.shares.end() ? 0 : phase->fraction);
}

/// The mean time of the ranks before their first phase of training.
std::optional<double> start_up_hours(const store::Reader& record, const store::Stretch& work) {
  if (work.devices == 0 || record.run().kind == store::Kind::rehearsal) return {};
  std::map<int, base::Seconds> first;
  for (const store::Phase& phase : record.rows<store::Phase>())
    if (report::is_own_work(phase)) first.emplace(phase.rank, phase.begin);
  if (first.empty()) return {};
  base::Seconds sum(0);
  for (const auto& [rank, begin] : first) sum += std::max(begin, work.begin) - work.begin;
  return base::hours(sum) / double(first.size());
}

/// Quality at the end, and at each evaluation with what had been spent by then.
void add_error(const store::Reader& record, const RunAccount& account, const NodeSeries& series,
               Point& point) {
  auto rows = record.rows<store::Epoch>();
  std::erase_if(rows, [](const store::Epoch& row) {
    return (row.set != "validation" && row.set != "interim") ||
           !std::isfinite(row.numerator / row.denominator);
  });
  if (rows.empty()) return;
  const auto top1 = std::ranges::find(rows, "top1_error", &store::Epoch::metric);
  const std::string metric = (top1 == rows.end() ? rows.begin() : top1)->metric;
  const bool fraction = metric.ends_with("_error");
  const double unit = fraction ? 100 : 1;
  point.error_name = terminal::metric_name(metric) + (fraction ? ", %" : "");
  for (const store::Score& score : account.summary.scores)
    if (score.set == "validation" && score.metric == metric && std::isfinite(score.value))
      point.error = Measured{.mean = score.value * unit};
  const auto energy = energy_over_time(account, series);
  const base::Seconds begin = account.summary.whole.begin;
  std::vector<report::Evaluation>& all = point.evaluations.emplace_back();
  for (const store::Epoch& row : rows) {
    const double hours = base::hours(row.seconds - begin);
    if (all.empty() || all.back().wall_hours != hours)
      all.push_back({.wall_hours = hours,
                     .energy_kwh = energy
                                       ? base::kilowatt_hours(energy->between(begin, row.seconds))
                                       : std::nan(""),
                     .start_up_hours = point.start_up_hours.value_or(NAN)});
    if (row.metric == metric) all.back().error = unit * row.numerator / row.denominator;
    if (row.metric == "loss") all.back().loss = row.numerator / row.denominator;
  }
}

/// An imported row may be the mean of several runs.
void add_spread(const store::Reader& record, const std::string& key,
                std::optional<Measured>& number) {
  if (!number) return;
  number->half_unit = number_in(record, key + "_half_unit").value_or(0);
  number->deviation = number_in(record, key + "_sample_std");
}

void add_imported(const store::Reader& record, Point& point) {
  // Of all tools; only tables of runs may mean ranks.
  point.gpus = point.devices > 0 && (record.setting("import.format") != "published" ||
                                     record.setting("device") == "GPU");
  point.of_nodes = record.setting("import.scope") == "nodes";
  if (const auto per_node = number_in(record, "devices_per_node"))
    point.devices_per_node = per_node;
  if (const auto samples = number_in(record, "dataset_samples")) point.data_set = samples;
  point.repeats = int(std::min(number_in(record, "repeats").value_or(1), 1e9));
  add_spread(record, "device_hours", point.device_hours);
  add_spread(record, "top1_error_percent", point.error);
}

/// Parts of the total by kind of device, and what the meters of whole nodes have.
void add_parts(const RunAccount& account, energy::Label label, Point& point) {
  base::Joules rest = {};
  bool whole = label == energy::Label::measured && !account.whole.nodes.empty();
  for (const energy::NodeAccount& node : account.whole.nodes) {
    for (const energy::SourceAccount& source : node.sources)
      if (source.counts && source.energy && source.description.label == label)
        point.kinds[source.description.device_kind] += base::kilowatt_hours(*source.energy);
    const auto known = std::ranges::find_if(
        node.wholes, [](const energy::Whole& each) { return each.remainder.has_value(); });
    whole = whole && known != node.wholes.end();
    if (whole) rest += *known->remainder;
  }
  if (whole && rest.value > 0)
    point.whole_kwh = Measured{.mean = point.energy_kwh->mean + base::kilowatt_hours(rest)};
}

template <energy::Label label>
void add_energy(const store::Reader& record, const RunAccount& account, const Point& run,
                const std::optional<energy::Total<label>>& total, std::vector<Point>& rows) {
  if (!total) return;
  const double joules = total->energy().value;
  if (!(joules > 0)) return;
  Point point = run;
  point.label = energy::name_of(label);
  point.energy_kwh = Measured{.mean = base::kilowatt_hours(total->energy())};
  point.partial = total->partial();
  if (const double bias = total->uncertainty().bias.value; bias > 0) point.bias = bias / joules;
  if (point.repeats > 1) add_spread(record, "energy_kwh", point.energy_kwh);
  add_parts(account, label, point);
  rows.push_back(std::move(point));
}

}  // namespace

std::string run_name(const store::Reader& record) {
  return fmt::format("{} ({})", record.run().id, record.path().filename().string());
}

Point point_of(const store::Reader& record, const RunAccount& account, const NodeSeries& series) {
  const store::Stretch& work = account.summary.whole;
  Point point{.series = account.summary.run.name, .hardware = hardware_of(record)};
  point.label = account.summary.run.kind == store::Kind::rehearsal ? "simulated" : "";
  const double alike = ranks_for_one(record, work);
  point.devices = int(std::lround(work.devices * alike));
  if (account.summary.run.kind == store::Kind::measure) {
    const int accelerators = measure::account_of(record).accelerators;
    if (accelerators > 0 || work.devices == 0) point.devices = accelerators;
  }
  const bool elastic = account.summary.run.kind == store::Kind::run && is_elastic(record);
  // A generation can end before all its ranks have recorded a step.
  if (elastic)
    point.devices = int(std::min(number_in(record, "ranks").value_or(point.devices), 1e9));
  const double hours = point.devices * base::hours(work.length());
  if (hours > 0) point.device_hours = Measured{.mean = hours};
  if ((point.devices == 0 || elastic) && work.length() > base::Seconds(0))
    point.wall = Measured{.mean = base::hours(work.length())};
  const double nodes = double(std::max<std::size_t>(record.rows<store::Node>().size(), 1));
  if (point.devices > 0) point.devices_per_node = std::ceil(point.devices / nodes);
  // Every stage of a pipeline computes the whole batch.
  if (!store::has_bubble(store::stages_in(record)))
    point.local_batch = number_in(record, "local_batch_size");
  point.global_batch = number_in(record, "global_batch_size");
  point.method = record.setting("strategy").value_or("");
  point.data = record.setting("data").value_or("");
  if (account.summary.run.kind == store::Kind::run)
    point.target = {number_setting(record, "target_error"), number_setting(record, "target_loss")};
  if (!point.target.is_set()) point.epochs = number_in(record, "epochs");
  point.start_up_hours = start_up_hours(record, work);
  add_work(work, alike, point);
  for (const auto& [rank, bytes] : account.summary.peak_bytes)
    point.peak_bytes = std::max(point.peak_bytes.value_or(0), double(bytes));
  point.tokens = account.whole.tokens;
  // A rehearsal goes through a few steps, as many as its method needs, and not through the data.
  if (point.samples && point.epochs && point.label.empty())
    point.data_set = std::round(*point.samples / *point.epochs);
  if (const auto seed = record.setting("seed")) point.seeds = {*seed};
  point.gpus = record.setting("device_used") == "cuda";
  point.behind = {run_name(record)};
  add_error(record, account, series, point);
  if (account.summary.run.kind == store::Kind::import) add_imported(record, point);
  return point;
}

std::vector<Point> with_energies(const store::Reader& record, const RunAccount& account,
                                 const Point& run) {
  std::vector<Point> rows;
  if (const auto energy = profile_energy(record)) {
    rows = {run};
    rows[0].label = fmt::format("as {} counts", record.setting("import.tool").value_or(""));
    rows[0].energy_kwh = Measured{.mean = base::kilowatt_hours(*energy)};
    return rows;
  }
  const energy::Totals& totals = account.whole.totals;
  add_energy(record, account, run, totals.measured, rows);
  add_energy(record, account, run, totals.modelled, rows);
  add_energy(record, account, run, totals.simulated, rows);
  return rows;
}

}  // namespace parajoule::metrics

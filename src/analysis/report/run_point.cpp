#include "analysis/report/run_point.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/report/command_arguments.h"
#include "runs/terminal/numbers.h"

namespace parajoule::report {
namespace {

std::optional<double> number_in(const store::Reader& record, std::string_view key) {
  const auto number = run::number_setting(record, key);
  return number > 0.0 ? number : std::nullopt;
}

/// The kind of GPU, as its sensor names it, else the processors of the first node.
void name_hardware(const store::Reader& record, const run::Run& run, Point& point) {
  if (run.simulation) {
    point.hardware = run.simulation->cluster();
    point.on_processors = !run.simulation->has_gpus;
    return;
  }
  point.hardware = record.setting("hardware").value_or(record.setting("machine").value_or(""));
  if (point.hardware.empty() && !run.trainer.gpu_models.empty())
    point.hardware = run.trainer.gpu_models.front();
  for (const run::Node& node : run.nodes)
    for (const run::Gpu& gpu : node.gpus)
      if (point.hardware.empty() && gpu.counts() && !run.trainer.on_cpus)
        point.hardware = gpu.model.empty() ? "GPU" : gpu.model;
  point.on_processors =
      point.hardware.empty() && !run.nodes.empty() && run.nodes.front().machine.cpus > 0;
  if (point.on_processors)
    point.hardware = fmt::format("{} processors", run.nodes.front().machine.cpus);
}

/// How many ranks each one with steps stands for: a rehearsal writes down only the first, but tells
/// the samples of all that train.
double ranks_for_one(const store::Reader& record, const run::Period& work) {
  const auto per_step = number_in(record, "rehearsal.samples_per_step");
  const auto steps = number_in(record, "rehearsal.steps");
  return per_step && steps && work.samples > 0 ? *per_step * *steps / double(work.samples) : 1;
}

/// What the ranks did, over all of them.
void add_work(const run::Run& run, double ranks_for_one, Point& point) {
  const run::Period& work = run.whole;
  if (work.samples > 0) point.samples = double(work.samples) * ranks_for_one;
  if (work.passes > 0) point.passes = double(work.passes) * ranks_for_one;
  if (work.passes == 0 || run.wall() <= base::Seconds(0) || work.ranks == 0) return;
  if (work.sent_bytes > 0) point.sent_bytes = double(work.sent_bytes) * ranks_for_one;
  // Steps lack the wait after a rank's last one, and some records have no phases.
  const base::Seconds in_phases =
      run.training ? run.training->whole.sum(run::is_waiting).time : base::Seconds(0);
  point.waiting = std::max(work.waited, in_phases) / (run.wall() * work.ranks);
}

/// The mean time of the ranks before their first batch.
std::optional<double> start_up_hours(const run::Run& run) {
  if (!run.training) return {};
  double hours = 0, ranks = 0;
  for (const run::Rank& rank : run.training->ranks) {
    hours += base::hours(rank.start_up.value_or(base::Seconds(0)));
    ranks += rank.start_up ? 1 : 0;
  }
  return ranks > 0 ? std::optional(hours / ranks) : std::nullopt;
}

/// Quality at the end, and at each evaluation with what had been spent by then.
void add_error(const store::Reader& record, const run::Run& run, Point& point) {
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
  for (const run::Score& score : run.scores)
    if (score.set == "validation" && score.metric == metric && std::isfinite(score.value))
      point.error = Measured{.mean = score.value * unit};
  const auto label = run.label();
  const base::Seconds begin = run.whole.span.begin;
  std::vector<Evaluation>& all = point.evaluations.emplace_back();
  for (const store::Epoch& row : rows) {
    const double hours = base::hours(row.seconds - begin);
    if (all.empty() || all.back().wall_hours != hours)
      all.push_back(
          {.wall_hours = hours,
           .energy_kwh =
               label ? base::kilowatt_hours(
                           run.cost_of({begin, std::clamp(row.seconds, begin, run.whole.span.end)})
                               .energy(*label))
                     : std::nan(""),
           .start_up_hours = point.start_up_hours.value_or(NAN)});
    if (row.metric == metric) all.back().error = unit * row.numerator / row.denominator;
    if (row.metric == "loss") all.back().loss = row.numerator / row.denominator;
  }
  if (!run.simulation || run.standing != store::Standing::done) return;
  // A simulated evaluation averages the replicas for free, but a run that ended there would pay.
  const run::Cost ending =
      run.cost_of({std::min(rows.back().seconds, run.whole.span.end), run.whole.span.end});
  for (Evaluation& evaluation : all) {
    evaluation.wall_hours += base::hours(ending.time);
    evaluation.energy_kwh += base::kilowatt_hours(ending.simulated);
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
void add_parts(const run::Run& run, energy::Label label, Point& point) {
  base::Joules rest = {};
  bool whole = label == energy::Label::measured && !run.nodes.empty();
  for (const energy::NodeAccount& node : run.accounts()) {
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
void add_energy(const store::Reader& record, const run::Run& run, const Point& plain,
                const std::optional<energy::Total<label>>& total, std::vector<Point>& rows) {
  if (!total) return;
  const double joules = total->energy().value;
  if (!(joules > 0)) return;
  Point point = plain;
  point.label = energy::name_of(label);
  point.energy_kwh = Measured{.mean = base::kilowatt_hours(total->energy())};
  point.partial = total->partial();
  for (const energy::PartialDevice& device : total->partial_devices())
    point.partial_devices.push_back(device.name);
  if (const double bias = total->uncertainty().bias.value; bias > 0) point.bias = bias / joules;
  if (point.repeats > 1) add_spread(record, "energy_kwh", point.energy_kwh);
  add_parts(run, label, point);
  rows.push_back(std::move(point));
}

}  // namespace

std::string record_name(const std::string& id, const std::filesystem::path& file) {
  return fmt::format("{} ({})", id, file.filename().string());
}

std::string record_name(const store::Reader& record) {
  return record_name(record.run().id, record.path());
}

Point point_of(const store::Reader& record, const run::Run& run) {
  const run::Period& work = run.whole;
  Point point{.series = run.header.name};
  name_hardware(record, run, point);
  point.label = run.simulation ? "simulated" : "";
  const double alike = ranks_for_one(record, work);
  point.devices = int(std::lround(work.ranks * alike));
  if (run.is_command() && run.accelerators > 0) point.devices = run.accelerators;
  if (run.is_command()) {
    point.program = program_of(run.header.command);
    point.script_folder = script_of(run.header.command).parent_path();
  }
  const bool elastic = run.trainer.is_elastic;
  // A generation can end before all its ranks have recorded a step.
  if (elastic)
    point.devices = int(std::min(number_in(record, "ranks").value_or(point.devices), 1e9));
  const double hours = point.devices * base::hours(run.wall());
  if (hours > 0) point.device_hours = Measured{.mean = hours};
  if ((point.devices == 0 || elastic) && run.wall() > base::Seconds(0))
    point.wall = Measured{.mean = base::hours(run.wall())};
  const double nodes = double(std::max<std::size_t>(run.nodes.size(), 1));
  if (point.devices > 0) point.devices_per_node = std::ceil(point.devices / nodes);
  // Every stage of a pipeline computes the whole batch.
  if (!run.training || !run.training->is_pipeline)
    point.local_batch = number_in(record, "local_batch_size");
  point.global_batch = number_in(record, "global_batch_size");
  point.method = record.setting("method").value_or("");
  point.data = record.setting("data").value_or("");
  if (run.is_of_trainer())
    point.target = {run::number_setting(record, "target_error"),
                    run::number_setting(record, "target_loss")};
  if (!point.target.is_set()) point.epochs = number_in(record, "epochs");
  point.start_up_hours = start_up_hours(run);
  point.has_steps = run.training.has_value();
  add_work(run, alike, point);
  for (const auto& [rank, bytes] : run.trainer.peak_bytes)
    point.peak_bytes = std::max(point.peak_bytes.value_or(0), double(bytes));
  point.tokens = run.whole.tokens;
  // A rehearsal goes through a few steps, as many as its method needs, and not through the data.
  if (point.samples && point.epochs && (!run.simulation || run.is_of_trainer()))
    point.data_set = std::round(*point.samples / *point.epochs);
  if (const auto seed = record.setting("seed")) point.seeds = {*seed};
  point.gpus = run.trainer.on_gpus;
  point.behind = {record_name(record)};
  point.ids = {run.header.id};
  add_error(record, run, point);
  if (run.header.kind == store::Kind::import) add_imported(record, point);
  return point;
}

std::vector<Point> with_energies(const store::Reader& record, const run::Run& run,
                                 const Point& plain) {
  std::vector<Point> rows;
  if (const auto energy = run.tool_energy) {
    rows = {plain};
    rows[0].label = fmt::format("as {} counts", record.setting("import.tool").value_or(""));
    rows[0].energy_kwh = Measured{.mean = base::kilowatt_hours(*energy)};
    return rows;
  }
  const energy::Totals& totals = run.whole.totals;
  add_energy(record, run, plain, totals.measured, rows);
  add_energy(record, run, plain, totals.modelled, rows);
  add_energy(record, run, plain, totals.simulated, rows);
  return rows;
}

}  // namespace parajoule::report

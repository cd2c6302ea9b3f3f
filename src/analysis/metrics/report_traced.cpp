#include "analysis/metrics/report_traced.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>

#include <fmt/format.h>

#include "analysis/metrics/torch_program.h"
#include "metering/energy/points.h"
#include "metering/store/stages.h"

namespace parajoule::metrics {
namespace {

using report::EnergyCurve;

constexpr std::size_t most_devices = 6;      // that a figure keeps apart
constexpr std::size_t most_moments = 20000;  // a second or less, in five hours

/// The middle one of the times between readings.
base::Seconds spacing_of(const energy::Series& series) {
  std::vector<double> between;
  for (std::size_t i = 1; i < series.rows.size(); ++i)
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
    const bool known = counter || i == 0 || points[i].at - points[i - 1].at <= longest;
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

std::optional<double> evaluation_of_training_set(const store::Reader& record) {
  double training = 0, all = 0;
  for (const store::Epoch& row : record.rows<store::Epoch>()) {
    if (row.metric != "loss") continue;
    all += row.denominator;
    if (row.set == "training") training += row.denominator;
  }
  if (!(training > 0) || !(all > 0)) return {};
  return training / all;
}

/// Ranks that exchange in rounds or by a static schedule must take equally many steps.
std::string unused_speeds(const store::Reader& record) {
  const std::string method = record.setting("strategy").value_or("");
  const bool in_step = record.setting(method + ".mode") == "rounds" ||
                       record.setting(method + ".generator") == "static";
  return !in_step && record.setting(method + ".speeds") == "[]" ? method + ".speeds" : "";
}

/// Whether a process of a measured program begins at a later stage of a pipeline.
bool has_later_stage(const store::Reader& record) {
  return std::ranges::any_of(record.rows<store::Setting>(), [](const store::Setting& row) {
    return row.key.starts_with("process.") && row.key.ends_with(".stage") && row.value != "0";
  });
}

/// The label whose total the run is told by.
std::optional<energy::Label> label_of(const energy::Totals& totals) {
  if (totals.measured) return energy::Label::measured;
  if (totals.modelled) return energy::Label::modelled;
  return {};
}

struct Told {
  base::Joules energy = {};
  base::Joules half_width = {};
};
Told total_of(const energy::Totals& totals) {
  if (totals.measured) return {totals.measured->energy(), totals.measured->uncertainty().whole()};
  if (totals.modelled) return {totals.modelled->energy(), totals.modelled->uncertainty().whole()};
  return {};
}

/// The series that count in the total of a label.
std::vector<const energy::Series*> counted(const energy::NodeAccount& node,
                                           const std::vector<energy::Series>& series,
                                           energy::Label label) {
  std::vector<const energy::Series*> found;
  for (std::size_t i = 0; i < std::min(series.size(), node.sources.size()); ++i)
    if (node.sources[i].counts && node.sources[i].description.label == label)
      found.push_back(&series[i]);
  return found;
}

std::vector<const energy::Series*> counted(const RunAccount& account, const NodeSeries& series,
                                           energy::Label label) {
  std::vector<const energy::Series*> found;
  for (std::size_t node = 0; node < std::min(series.size(), account.whole.nodes.size()); ++node)
    std::ranges::copy(counted(account.whole.nodes[node], series[node], label),
                      std::back_inserter(found));
  return found;
}

/// Several to a reading: sources are not read at the same moments, nor do phases begin there.
std::size_t moments_for(const std::vector<const energy::Series*>& all) {
  std::size_t most = 1;
  for (const energy::Series* series : all) most = std::max(most, series->rows.size());
  return std::min(4 * most, most_moments);
}

std::string name_of(const store::Reader& record) {
  return fmt::format("{} ({})", record.run().name, record.run().id);
}

}  // namespace

std::optional<EnergyCurve> energy_over_time(const RunAccount& account, const NodeSeries& series) {
  const auto label = label_of(account.whole.totals);
  const store::Stretch& work = account.summary.whole;
  if (!label || work.length() <= base::Seconds(0)) return {};
  std::vector<EnergyCurve> curves;
  const auto sources = counted(account, series, *label);
  for (const energy::Series* source : sources) curves.push_back(curve_of(*source));
  return EnergyCurve::sum(curves, work.begin, work.end, moments_for(sources),
                          total_of(account.whole.totals).energy);
}

report::RankEnergies energy_by_rank(const store::Reader& record, const RunAccount& account,
                                    const NodeSeries& series) {
  const auto label = label_of(account.whole.totals);
  const store::Stretch& work = account.summary.whole;
  if (!label || work.length() <= base::Seconds(0)) return {};
  std::map<std::string, std::vector<int>> ranks;  // by node
  for (int rank = 0; const auto node = record.setting(fmt::format("rank.{}.node", rank)); ++rank)
    ranks[*node].push_back(rank);
  std::set<int> metered;  // the nodes of `series`
  for (const store::Source& source : record.rows<store::Source>()) metered.insert(source.node);
  report::RankEnergies energies;
  for (std::size_t index = 0; const int number : metered) {
    const energy::NodeAccount& node = account.whole.nodes.at(index);
    const auto sources = counted(node, series.at(index++), *label);
    const std::vector<int>& own = ranks[fmt::to_string(number)];
    if (sources.empty() || own.empty()) continue;
    std::vector<EnergyCurve> curves;
    curves.reserve(sources.size());
    for (const energy::Series* source : sources) curves.push_back(curve_of(*source));
    const auto part = std::make_shared<const EnergyCurve>(
        EnergyCurve::sum(curves, work.begin, work.end, moments_for(sources),
                         total_of(node.totals).energy * (1 / double(own.size()))));
    for (const int rank : own) energies[rank] = part;
  }
  return energies;
}

std::optional<report::RunUses> uses_in(const store::Reader& record, const RunAccount& account,
                                       const NodeSeries& series) {
  auto phases = record.rows<store::Phase>();
  auto steps = phases.empty() ? std::vector<store::Step>() : record.rows<store::Step>();
  if (steps.empty()) return {};
  const bool measured_program = record.run().kind == store::Kind::measure;
  // Each rank with steps trains there, also where nobody knows with how many samples.
  if (measured_program)
    for (store::Step& step : steps) step.samples = std::max<std::int64_t>(step.samples, 1);
  auto energy = energy_over_time(account, series);
  const Told total = total_of(account.whole.totals);
  if (!energy || !(total.energy.value > 0)) return {};
  const std::vector<store::Stage> stages = store::stages_in(record);
  const report::Traced traced{
      .run = name_of(record),
      .begin = account.summary.whole.begin,
      .end = account.summary.whole.end,
      .energy = std::move(*energy),
      .uncertainty = total.half_width / total.energy,
      .label = account.whole.totals.measured ? "measured" : "modelled",
      .phases = std::move(phases),
      .steps = std::move(steps),
      .evaluation_of_training_set = evaluation_of_training_set(record),
      .of_pytorch = measured_program,
      .network_advice =
          std::string(advice_on_network(measure::training_ranks(record.rows<store::Setting>()))),
      .evaluates_within_epochs = record.setting("evaluate_every_steps").value_or("0") != "0",
      .could_overlap = record.setting("overlap") == "none",
      .unused_speeds = unused_speeds(record),
      .has_speeds =
          record.setting(record.setting("strategy").value_or("") + ".speeds").value_or("[]") !=
          "[]",
      .has_bubble = store::has_bubble(stages) || has_later_stage(record),
      .by_rank = stages.empty() ? report::RankEnergies() : energy_by_rank(record, account, series)};
  auto uses = report::uses_of(traced);
  if (!uses) return {};
  return report::RunUses{.run = traced.run,
                         .label = traced.label,
                         .uses = std::move(*uses),
                         .epochs = report::savings_by_epoch(traced)};
}

std::optional<report::Profiled> profile_in(const RunAccount& account, const NodeSeries& series,
                                           const store::Reader& record) {
  const auto label = label_of(account.whole.totals);
  if (!label) return {};
  auto sources = counted(account, series, *label);
  const auto is_gpu = [](const energy::Series* each) {
    return each->description.device_kind == "gpu";
  };
  const bool gpus = std::ranges::any_of(sources, is_gpu);
  if (gpus) std::erase_if(sources, std::not_fn(is_gpu));
  std::erase_if(sources, [](const energy::Series* each) { return each->rows.size() < 2; });
  if (sources.empty()) return {};
  const energy::Span span = account.whole.nodes.front().span;  // of a command, without idle time
  report::Profiled run{
      .run = name_of(record),
      .of = gpus ? "GPUs" : "everything that is metered",
      .devices = gpus ? int(sources.size()) : std::max(1, account.summary.whole.devices),
      .begin = span.begin,
      .end = span.end,
      .energy = EnergyCurve({}),
      .counted = true};
  std::vector<EnergyCurve> curves;
  base::Seconds last(0);
  for (const energy::Series* source : sources) last = std::max(last, source->rows.back().at);
  for (const energy::Series* source : sources) {
    curves.push_back(curve_of(*source, last));
    run.begin = std::max(run.begin, source->rows.front().at);
    // A device that was lost on the way does not end the run.
    if (last - source->rows.back().at <= longest_bridge(*source))
      run.end = std::min(run.end, source->rows.back().at);
    run.window = std::max(run.window, source->description.window.value_or(base::Seconds(0)));
    run.spacing = std::max(run.spacing, spacing_of(*source));
    run.counted = run.counted && source->description.quantity == energy::Quantity::energy;
    if (run.each.size() < most_devices)
      run.each.push_back({source->description.device, curves.back()});
  }
  if (run.end <= run.begin || run.spacing <= base::Seconds(0)) return {};
  run.energy = EnergyCurve::sum(curves, run.begin, run.end, moments_for(sources));
  for (store::Phase& phase : record.rows<store::Phase>())
    if (phase.rank == 0) run.phases.push_back(std::move(phase));
  return run;
}

}  // namespace parajoule::metrics

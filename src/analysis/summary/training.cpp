#include "analysis/summary/training.h"

#include <algorithm>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

using Align = terminal::Table::Align;
using base::Joules;
using base::Seconds;
using measure::PhaseUse;
using measure::Training;
using nlohmann::json;

std::string phase_name(std::string name) {
  std::ranges::replace(name, '_', ' ');
  return name;
}

std::string milliseconds(Seconds time) {
  return fmt::format("{} ms", terminal::rounded(1e3 * time.count()));
}

/// An energy as certain as the whole run's.
template <class Total>
std::string energy_with_label(std::string_view label, const std::optional<Joules>& energy,
                              const Total& total) {
  if (!energy) return {};
  const double certain =
      total && total->energy().value > 0 ? total->uncertainty().whole() / total->energy() : 0;
  return fmt::format(", {} J {}", terminal::rounded(energy->value, certain * energy->value), label);
}

std::string energies_text(const PhaseUse& use, const energy::Totals& totals) {
  return energy_with_label("measured", use.measured, totals.measured) +
         energy_with_label("modelled", use.modelled, totals.modelled);
}

PhaseUse divided(PhaseUse use, double by) {
  use.time = use.time / by;
  if (use.measured) *use.measured = *use.measured * (1 / by);
  if (use.modelled) *use.modelled = *use.modelled * (1 / by);
  return use;
}

std::string table_text(const Training& training, const terminal::EnergyUnit& unit,
                       const TextOptions& options) {
  const auto has = [&](auto energy) {
    return std::ranges::any_of(training.phases,
                               [&](const PhaseUse& use) { return (use.*energy).has_value(); });
  };
  const bool measured = has(&PhaseUse::measured);
  const bool modelled = has(&PhaseUse::modelled);
  std::vector<terminal::Table::Column> columns = {
      {.heading = "phase of training"},
      {.heading = "time per rank", .align = Align::right},
      {.heading = "part", .align = Align::right}};
  if (measured) columns.push_back({.heading = "measured", .align = Align::right});
  if (modelled) columns.push_back({.heading = "modelled", .align = Align::right});
  terminal::Table table(std::move(columns));
  Seconds all{0};
  for (const PhaseUse& use : training.phases) all += use.time;
  for (const PhaseUse& use : training.phases) {
    std::vector<std::string> cells = {phase_name(use.phase),
                                      terminal::spoken(use.time / double(training.ranks.size())),
                                      terminal::percent(use.time / all)};
    const auto add = [&](const std::optional<Joules>& energy) {
      cells.push_back(energy ? unit.text(*energy) : "no number");
    };
    if (measured) add(use.measured);
    if (modelled) add(use.modelled);
    table.add(cells);
  }
  return table.fitting(options.look, options.columns, 3);
}

std::string slowest_text(const measure::SlowRank& slow) {
  return fmt::format(
      "{}: needs {} for a step, the others {} on average, without waiting for each other; most of "
      "the difference is {}",
      slow.rank, milliseconds(slow.step), milliseconds(slow.others), phase_name(slow.phase));
}

json number_or_null(const std::optional<Joules>& energy) {
  return energy ? json(energy->value) : json(nullptr);
}

json use_json(const PhaseUse& use) {
  return {{"seconds", use.time.count()},
          {"measured_joules", number_or_null(use.measured)},
          {"modelled_joules", number_or_null(use.modelled)}};
}

json rank_json(const measure::TrainingRank& rank) {
  json phases = json::object();
  for (const auto& [phase, time] : rank.times) phases[phase] = time.count();
  return {{"rank", rank.rank},
          {"node", rank.node},
          {"steps", rank.steps},
          {"samples", rank.samples > 0 ? json(rank.samples) : json(nullptr)},
          {"phase_seconds", std::move(phases)}};
}

}  // namespace

std::string training_table(const measure::Account& account, const terminal::EnergyUnit& unit,
                           const TextOptions& options) {
  return account.training ? table_text(*account.training, unit, options) : "";
}

std::vector<NamedLine> training_lines(const measure::Account& account) {
  if (!account.training && account.setting("torch"))
    return {
        {"training",
         "none was seen: no PyTorch program called backward(), or Python was started with -I, -E "
         "or another PYTHONPATH"}};
  if (!account.training) return {};
  const Training& training = *account.training;
  const PhaseUse step = training.step();
  const std::int64_t samples = training.samples();
  const std::size_t ranks = training.ranks.size();
  std::vector<NamedLine> lines = {
      {"training",
       fmt::format(
           "{} steps on {} rank{}, {}", training.steps(), ranks, ranks == 1 ? "" : "s",
           samples > 0 ? fmt::format("{} samples", samples) : "with an unknown number of samples")},
      {"per step", milliseconds(step.time) + energies_text(step, account.totals)}};
  if (samples > 0) {
    const double a_step = double(samples) / double(training.steps());
    lines.push_back({"per sample", milliseconds(step.time / a_step) +
                                       energies_text(divided(step, a_step), account.totals)});
  }
  if (const auto slow = training.slowest()) lines.push_back({"slow rank", slowest_text(*slow)});
  return lines;
}

json training_json(const measure::Account& account) {
  if (!account.training) return nullptr;
  const Training& training = *account.training;
  json phases = json::array();
  for (const PhaseUse& use : training.phases) {
    json row = use_json(use);
    row["phase"] = use.phase;
    phases.push_back(std::move(row));
  }
  json ranks = json::array();
  for (const measure::TrainingRank& rank : training.ranks) ranks.push_back(rank_json(rank));
  const std::int64_t samples = training.samples();
  const auto slow = training.slowest();
  return {{"steps", training.steps()},
          {"samples", samples > 0 ? json(samples) : json(nullptr)},
          {"step", use_json(training.step())},
          {"phases", std::move(phases)},
          {"ranks", std::move(ranks)},
          {"slowest_rank", slow ? json(slow->rank) : json(nullptr)}};
}

}  // namespace parajoule::summary

#include "analysis/summary/training.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/metrics/torch_program.h"
#include "analysis/summary/energy_text.h"
#include "metering/measure/training.h"
#include "runs/terminal/json_output.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

using Align = terminal::Table::Align;
using base::Joules;
using base::Seconds;
using measure::Cause;
using measure::PhaseUse;
using measure::Training;
using nlohmann::json;

// The largest part of a PyTorch program's training loop that trains nothing, and what would help.

struct Waste {
  std::string name;    ///< that of its row
  double share;        ///< of the time from the first batch to the last phase
  std::string advice;  ///< empty if nothing is known to help
};

constexpr double least_waste = 0.05;

struct Wording {
  Cause cause;
  std::string_view name;
  std::string_view advice;
};

constexpr std::array<Wording, 6> waits = {{
    {Cause::network, "waiting for the network", ""},
    {Cause::slow_rank, "waiting for slower ranks",
     "no single rank is shown to be slow; try batches of equal cost"},
    {Cause::evaluation, "waiting for a rank's evaluation",
     "divide the evaluation among all ranks, or evaluate less often"},
    {Cause::checkpoint, "waiting for a rank's checkpoint", "save less often, or in the background"},
    {Cause::pipeline, "pipeline bubble", "use more microbatches, and stages of equal cost"},
    {Cause::unknown, "waiting, cause unknown", ""},
}};

const Wording& wording_of(Cause cause) { return *std::ranges::find(waits, cause, &Wording::cause); }

std::string advice_on_waiting(Cause cause, const measure::Training& training) {
  if (cause == Cause::network) return std::string(metrics::advice_on_network(training.ranks));
  if (cause != Cause::slow_rank || !training.slow) return std::string(wording_of(cause).advice);
  if (training.slow->phase == "data_wait")
    return fmt::format("load the data of rank {} faster", training.slow->rank);
  return fmt::format("give rank {} less work, or a faster device", training.slow->rank);
}

/// None for a phase that trains, or that lies outside the loop.
std::optional<std::string_view> advice_on(std::string_view phase) {
  if (phase == "data_wait")
    return "use more num_workers in the DataLoader, or prepare the data once";
  if (phase == "evaluation") return "evaluate less often, or in larger batches";
  if (phase == "checkpoint") return wording_of(Cause::checkpoint).advice;
  if (phase == measure::other_phase)
    return "look between the steps: logging, an EMA, or your own loading";
  return {};
}

/// The phases of a training as people read them, with the waiting divided by its cause.
std::vector<measure::PhaseUse> rows_of(const measure::Training& training) {
  std::vector<measure::PhaseUse> rows;
  for (const measure::PhaseUse& use : training.phases) {
    if (use.phase != measure::waiting_phase) {
      rows.emplace_back(use).phase = with_spaces(use.phase);
      continue;
    }
    for (const auto& [cause, wait] : training.waiting)
      rows.emplace_back(wait).phase = wording_of(cause).name;
  }
  return rows;
}

/// None if all are below `least_waste`.
std::optional<Waste> largest_waste(const measure::Training& training) {
  const base::Seconds loop = training.loop() * double(training.ranks.size());
  std::optional<Waste> largest;
  const auto consider = [&](std::string name, base::Seconds time, std::string advice) {
    if (time > loop * (largest ? largest->share : least_waste))
      largest = {.name = std::move(name), .share = time / loop, .advice = std::move(advice)};
  };
  // A rank's evaluation or slow loader takes as long as another rank waits for it. The wait is the
  // waste that can be avoided, so it wins unless it is clearly shorter.
  for (const auto& [cause, wait] : training.waiting)
    consider(std::string(wording_of(cause).name), wait.time, advice_on_waiting(cause, training));
  constexpr double clearly = 1.1;
  const base::Seconds waited = largest ? loop * largest->share : base::Seconds(0);
  for (const measure::PhaseUse& use : training.phases)
    if (const auto advice = advice_on(use.phase); advice && use.time > clearly * waited)
      consider(with_spaces(use.phase), use.time, std::string(*advice));
  return largest;
}

/// An energy as certain as the whole run's, in a unit that suits it.
template <class Total>
std::string energy_with_label(std::string_view label, Joules energy, const Total& total) {
  const double certain =
      total && total->energy().value > 0 ? total->uncertainty().whole() / total->energy() : 0;
  const terminal::Prefix prefix = terminal::prefix_of(energy.value);
  const double value = energy.value / prefix.factor;
  return fmt::format("{} {}J {}", terminal::rounded(value, certain * value), prefix.sign, label);
}

std::string energies_text(const PhaseUse& use, const energy::Totals& totals) {
  std::vector<std::string> texts;
  if (use.measured) texts.push_back(energy_with_label("measured", *use.measured, totals.measured));
  if (use.modelled) texts.push_back(energy_with_label("modelled", *use.modelled, totals.modelled));
  return fmt::to_string(fmt::join(texts, ", "));
}

PhaseUse divided(PhaseUse use, double by) {
  use.time = use.time / by;
  if (use.measured) *use.measured = *use.measured * (1 / by);
  if (use.modelled) *use.modelled = *use.modelled * (1 / by);
  return use;
}

/// The share of one of so many samples or tokens in the steps.
PhaseUse one_of(std::int64_t count, const Training& training) {
  return divided(training.step(), double(count) / double(training.steps()));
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
  for (const PhaseUse& use : rows_of(training)) {
    std::vector<std::string> cells = {use.phase,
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
  return fmt::format("{}: {} per step, the others {}; mostly {}", slow.rank,
                     terminal::step_time(slow.step), terminal::step_time(slow.others),
                     with_spaces(slow.phase));
}

std::string work_text(const Training& training) {
  const std::size_t ranks = training.ranks.size();
  std::string text = fmt::format("{} step{} on {} rank{}, ", training.steps(),
                                 training.steps() == 1 ? "" : "s", ranks, ranks == 1 ? "" : "s");
  text +=
      training.samples() > 0 ? fmt::format("{} samples", training.samples()) : "samples unknown";
  if (training.tokens() > 0) text += fmt::format(", {} tokens", training.tokens());
  return text;
}

std::string speed_text(const Training& training) {
  const Seconds step = training.step().time;
  std::string text;
  const auto add = [&](std::int64_t count, std::string_view what) {
    if (count > 0 && step > Seconds(0))
      text += fmt::format("{} {}/s, ", terminal::rounded(1 / one_of(count, training).time.count()),
                          what);
  };
  add(training.samples(), "samples");
  add(training.tokens(), "tokens");
  return text + terminal::step_time(step) + " per step";
}

std::string utilisation_text(const metrics::Utilisation& utilisation) {
  if (!utilisation.share)
    return "unknown: the layers do not tell their FLOPs; give --flops-per-token";
  if (*utilisation.share > 1)
    return fmt::format("MFU {:.0f} %; check --peak-flops and --flops-per-token",
                       100 * *utilisation.share);
  const auto flops = [](double value) {
    const terminal::Prefix prefix = terminal::prefix_of(value);
    return fmt::format("{} {}FLOP", terminal::rounded(value / prefix.factor), prefix.sign);
  };
  return fmt::format(
      "MFU {:.1f} % of {}/s{}; {}/token", 100 * *utilisation.share, flops(utilisation.peak),
      utilisation.lacks_attention ? " without attention" : "", flops(utilisation.flops_per_token));
}

std::string waste_text(const std::optional<Waste>& waste, const Training& training) {
  const std::string loop = terminal::spoken(training.loop());
  if (!waste) return fmt::format("none above {:.0f} % of the loop's {}", 100 * least_waste, loop);
  return fmt::format("{}: {:.0f} % of the loop's {}", waste->name, 100 * waste->share, loop);
}

std::string_view key_of(measure::Cause cause) {
  using enum measure::Cause;
  switch (cause) {
    case network:
      return "network";
    case slow_rank:
      return "slow_rank";
    case evaluation:
      return "evaluation";
    case checkpoint:
      return "checkpoint";
    case pipeline:
      return "pipeline";
    case unknown:
      break;
  }
  return "unknown";
}

json count_or_null(std::int64_t count) { return count > 0 ? json(count) : json(nullptr); }

json use_json(const PhaseUse& use) {
  return {
      {"seconds", use.time}, {"measured_joules", use.measured}, {"modelled_joules", use.modelled}};
}

json rank_json(const measure::TrainingRank& rank) {
  json waits = json::object();
  for (const auto& [cause, time] : rank.waits) waits[std::string(key_of(cause))] = time;
  return {{"rank", rank.rank},
          {"node", rank.node},
          {"steps", rank.steps},
          {"samples", count_or_null(rank.samples)},
          {"tokens", count_or_null(rank.tokens)},
          {"phase_seconds", rank.times},
          {"waiting_seconds", std::move(waits)}};
}

}  // namespace

std::string training_table(const measure::Account& account, const terminal::EnergyUnit& unit,
                           const TextOptions& options) {
  return account.training ? table_text(*account.training, unit, options) : "";
}

std::vector<NamedLine> training_lines(const measure::Account& account) {
  if (!account.training && account.setting("torch"))
    return {{"training",
             "none was seen: no PyTorch program finished a step, or Python was started with -I, -E "
             "or another PYTHONPATH"}};
  if (!account.training) return {};
  const Training& training = *account.training;
  const auto waste = largest_waste(training);
  std::vector<NamedLine> lines = {{"training", work_text(training)},
                                  {"speed", speed_text(training)},
                                  {"per step", energies_text(training.step(), account.totals)}};
  for (const auto& [name, count] :
       {std::pair("per sample", training.samples()), std::pair("per token", training.tokens())})
    if (count > 0) lines.push_back({name, energies_text(one_of(count, training), account.totals)});
  if (const auto utilisation = metrics::utilisation_of(account); utilisation.peak > 0)
    lines.push_back({"utilisation", utilisation_text(utilisation)});
  lines.push_back({"waste", waste_text(waste, training)});
  if (waste) lines.push_back({"advice", waste->advice});
  if (training.slow) lines.push_back({"slow rank", slowest_text(*training.slow)});
  return lines;
}

std::string energy_per_token(const energy::Totals& totals, double tokens) {
  PhaseUse use{};
  if (totals.measured) use.measured = totals.measured->energy();
  if (totals.modelled) use.modelled = totals.modelled->energy();
  return energies_text(divided(use, tokens), totals);
}

void add_training_rows(terminal::Ending& ending, const measure::Account& account) {
  const std::vector<NamedLine> lines = training_lines(account);
  const auto add = [&](std::string_view name) {
    const auto line = std::ranges::find(lines, name, &NamedLine::name);
    if (line != lines.end()) ending.answer.push_back({line->name, line->text});
    return line != lines.end();
  };
  add("training");
  add("speed");
  if (!add("per token") && !add("per sample")) add("per step");
  add("waste");
  add("advice");
  for (const char* name : {"slow rank", "utilisation"})
    if (const auto line = std::ranges::find(lines, name, &NamedLine::name); line != lines.end())
      ending.extras.push_back({line->name, line->text});
  if (!account.training || int(account.nodes.size()) < account.expected_nodes) return;
  if (const auto doubt = measure::doubt_about(account.training->ranks))
    ending.warnings.push_back("the record " + *doubt);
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
  json waiting = json::object();
  for (const auto& [cause, use] : training.waiting)
    waiting[std::string(key_of(cause))] = use_json(use);
  const auto each = [&](std::int64_t count) {
    return count > 0 ? use_json(one_of(count, training)) : json(nullptr);
  };
  const metrics::Utilisation utilisation = metrics::utilisation_of(account);
  return {{"steps", training.steps()},
          {"samples", count_or_null(training.samples())},
          {"tokens", count_or_null(training.tokens())},
          {"step", use_json(training.step())},
          {"sample", each(training.samples())},
          {"token", each(training.tokens())},
          {"flops_per_token",
           utilisation.flops_per_token > 0 ? json(utilisation.flops_per_token) : json(nullptr)},
          {"utilisation", utilisation.share},
          {"phases", std::move(phases)},
          {"waiting", std::move(waiting)},
          {"ranks", std::move(ranks)},
          {"slowest_rank", training.slow ? json(training.slow->rank) : json(nullptr)}};
}

}  // namespace parajoule::summary

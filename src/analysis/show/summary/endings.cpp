#include "analysis/show/summary/endings.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/run/run.h"
#include "analysis/run/saving_claim.h"
#include "analysis/run/wording.h"
#include "analysis/show/summary/attempts.h"
#include "analysis/show/summary/energy_text.h"
#include "analysis/show/summary/many_nodes.h"
#include "analysis/show/summary/measure_parts.h"
#include "analysis/show/summary/quality.h"
#include "analysis/show/summary/saving_text.h"
#include "analysis/show/summary/summary.h"
#include "analysis/show/summary/trained_weights.h"
#include "analysis/show/summary/training.h"
#include "base/text.h"
#include "metering/store/folder.h"
#include "runs/terminal/energy_unit.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

using terminal::Ending;
using Texts = std::vector<std::string>;

constexpr std::size_t usual_columns = 67;  // beside the row's name

template <energy::Label label>
std::string labelled_text(const energy::Total<label>& total, const terminal::EnergyUnit& unit) {
  return fmt::format("{} {}{}", unit.text(total.energy(), total.uncertainty()),
                     energy::name_of(label), total.partial().empty() ? "" : " (partial)");
}

void add_rows(std::vector<Ending::Row>& rows, const std::vector<NamedLine>& lines) {
  for (const NamedLine& line : lines)
    if (!line.text.empty()) rows.push_back({line.name, line.text});
}

/// The warnings have the reason of a meter that fails.
std::string_view why_nothing_is_measured(const run::Run& run) {
  if (run.label() != energy::Label::modelled) return "";
  const bool meter_fails = std::ranges::any_of(run.notes, [](const store::Note& note) {
    return note.is_about(store::Topic::not_metered) || note.is_about(store::Topic::modelled);
  });
  return meter_fails ? "; meter unreadable" : "; no meter";
}

/// Adds each total with what it covers, the GPUs, and what `--save-energy` has saved.
void add_energy_rows(Ending& ending, const run::Run& run) {
  const energy::Totals& totals = run.whole.totals;
  Texts texts;
  const auto add = [&]<energy::Label label>(const std::optional<energy::Total<label>>& total) {
    if (!total) return;
    const std::string amount = labelled_text(*total, run::unit_of(run));
    const std::string power =
        fmt::format("{:.1f} W ({}){}", (total->energy() / run.wall()).value,
                    run::coverage_text(run, label), why_nothing_is_measured(run));
    texts.push_back(amount + ", mean " + power);
    if (terminal::columns_of(texts.back()) > usual_columns) texts.back() = amount + ", " + power;
  };
  add(totals.measured);
  add(totals.modelled);
  add(totals.simulated);
  if (texts.empty()) texts = {"none was measured or modelled"};
  for (std::string& text : texts) ending.answer.push_back({"energy", std::move(text)});
  const std::vector<NamedLine> gpus = gpu_lines(run);
  add_rows(ending.answer, gpus);
  ending.free_rows = gpus.size();
  add_rows(ending.answer, saving_lines(run::saving_proof(run)));
}

/// Adds the rows that options have asked for. They get room of their own, so that no finding gives
/// way.
void add_requested_rows(Ending& ending, const run::Run& run) {
  std::vector<NamedLine> lines;
  if (run.command.above_idle)
    lines.push_back({"above idle", totals_line(*run.command.above_idle, run::unit_of(run))});
  for (const std::string& line : converted(run))
    lines.push_back({run.job.records.size() > 1 ? "this run" : "in total", line});
  add_rows(ending.answer, lines);
  for (const NamedLine& line : lines)
    ending.free_rows += terminal::wrapped(line.text, usual_columns).size();
}

std::string largest_shares(const run::Run& run) {
  constexpr std::size_t most = 3;
  constexpr double visible = 0.005;
  if (!run.training) return {};
  const run::Attribution& costs = run.training->whole;
  auto activities = run::activities;
  std::ranges::stable_sort(activities, std::greater(), [&](const run::ActivityNames& names) {
    return costs[names.activity].time;
  });
  Texts texts;
  for (const run::ActivityNames& names : std::span(activities).first(most))
    if (const double share = costs[names.activity].time / costs.total().time; share >= visible)
      texts.push_back(fmt::format("{} {:.0f} %", names.title, 100 * share));
  return fmt::to_string(fmt::join(texts, ", "));
}

/// The usual parts are shortened, so that they fit one line.
std::string unmetered_line(const run::Run& run) {
  constexpr std::pair<std::string_view, std::string_view> shorter[] = {
      {"(if there are any)", "(if any)"}, {"losses of the power supply", "power supply"}};
  std::string line = first_few(run, unmetered_parts(run));
  for (const auto& [words, brief] : shorter)
    if (const std::size_t at = line.find(words); at != line.npos)
      line.replace(at, words.size(), brief);
  return line;
}

/// Adds the warnings of a run: doubts about its totals, its notes, and remarks on its sensors.
void add_warnings(Ending& ending, const run::Run& run) {
  Texts& warnings = ending.warnings;
  add_rows(ending.extras, {{"other load", run::other_load_text(run)}});
  for (std::string& text : run::warnings_about(run)) warnings.push_back(std::move(text));
  for (const store::Note& note : run.notes)
    if (note.severity != store::Severity::note && !std::ranges::contains(warnings, note.text))
      warnings.push_back(note.text);
  for (std::string& text : sensor_warnings(run.accounts())) warnings.push_back(std::move(text));
}

void make_room_for_warnings(Ending& ending) {
  const std::size_t most_answers = 9 + ending.free_rows;
  for (; ending.answer.size() > most_answers; ending.answer.pop_back())
    ending.extras.insert(ending.extras.begin(), ending.answer.back());
}

/// The work of a language model is counted in tokens.
double work_done(const run::Period& period) {
  return period.tokens.value_or(double(period.samples));
}
std::string_view work_unit(const run::Period& period) {
  return period.tokens ? "tokens" : "samples";
}

std::string work_per_second(const run::Period& period) {
  return terminal::rounded(work_done(period) / period.span.length().count());
}

std::string speed_line(const run::Run& run) {
  if (run.wall() <= base::Seconds(0)) return {};
  std::string line = run::labelled_time(run, fmt::format("{} {}/s", work_per_second(run.whole),
                                                         work_unit(run.whole))) +
                     " in the whole run";
  if (run.settled)
    line += fmt::format("; {} after step {}", work_per_second(*run.settled),
                        run.trainer.settling_steps);
  return line;
}

std::string bad_samples_line(const run::BadSamples& bad) {
  Texts counts;
  for (const auto& [count, what] :
       {std::pair(bad.skipped, "left out"), std::pair(bad.replaced, "replaced"),
        std::pair(bad.mended, "repaired by the decoder")})
    if (count > 0) counts.push_back(fmt::format("{} {}", count, what));
  return counts.empty() ? "" : fmt::format("bad samples: {}", fmt::join(counts, ", "));
}

/// The regions that took longest, each with its energy on all nodes.
void add_region_rows(Ending& ending, const run::Run& run, const terminal::EnergyUnit& unit) {
  constexpr std::size_t most = 3, name_columns = 20;
  struct Sum {
    base::Seconds time{0};
    energy::Totals totals;
  };
  std::map<std::string, Sum> sums;
  for (const run::Region& region : run.regions) {
    Sum& sum = sums[region.name];
    sum.time = std::max(sum.time, region.time);
    // As sensors of one type, whose biases add up: that never understates the uncertainty.
    for (const run::RegionEnergy& part : region.energies)
      if (part.counts && part.energy)
        sum.totals.add(part.label, *part.energy, part.uncertainty, "");
  }
  std::vector<std::pair<std::string, Sum>> longest(sums.begin(), sums.end());
  std::ranges::stable_sort(longest, std::greater(),
                           [](const auto& each) { return each.second.time; });
  longest.resize(std::min(most, longest.size()));
  for (const auto& [name, sum] : longest) {
    const std::string energy = totals_line(sum.totals, unit);
    ending.extras.push_back(
        {"region", fmt::format("{}: {}{}{}", terminal::cut(name, name_columns),
                               terminal::spoken(sum.time), energy.empty() ? "" : ", ", energy)});
  }
  if (sums.size() > most)
    ending.extras.push_back(
        {"region", fmt::format("{} more: see the details", sums.size() - most)});
}

}  // namespace

std::string totals_line(const energy::Totals& totals, const terminal::EnergyUnit& unit) {
  Texts texts;
  if (totals.measured) texts.push_back(labelled_text(*totals.measured, unit));
  if (totals.modelled) texts.push_back(labelled_text(*totals.modelled, unit));
  if (totals.simulated) texts.push_back(labelled_text(*totals.simulated, unit));
  return fmt::to_string(fmt::join(texts, "; "));
}

std::string wholes_line(const std::vector<energy::NodeAccount>& nodes,
                        const terminal::EnergyUnit& unit) {
  const auto [totals, metered] = whole_nodes_of(nodes);
  if (metered == 0) return {};
  return fmt::format(
      "{}, not added above{}", totals_line(totals, unit),
      metered < nodes.size() ? fmt::format("; {} of {} nodes", metered, nodes.size()) : "");
}

std::vector<std::string> sensor_warnings(const std::vector<energy::NodeAccount>& nodes) {
  std::map<std::string, Texts> devices;  // by remark
  for (const energy::NodeAccount& node : nodes) {
    for (const energy::SourceAccount& source : node.sources)
      for (const std::string& remark : source.warnings())
        if (energy::energetic(source.description))
          devices[remark].push_back(source.description.device);
    for (const energy::Whole& whole : node.wholes)
      for (const std::string& remark : whole.remarks)
        devices[remark].push_back(node.sources[whole.source].description.device);
  }
  Texts texts;
  for (const auto& [remark, names] : devices)
    texts.push_back(names.size() > 2 ? fmt::format("{} sensors: {}", names.size(), remark)
                                     : fmt::format("{}: {}", fmt::join(names, ", "), remark));
  return texts;
}

Ending train_ending(const std::filesystem::path& file) {
  const run::Run run = run::load_job(file);
  const terminal::EnergyUnit unit = run::unit_of(run);
  const bool done = run.standing == store::Standing::done;
  const std::string quality = quality_line(run.scores);
  const std::string time = run::labelled_time(run, terminal::spoken(run.wall()));
  Ending ending{.title = "parajoule train",
                .unmetered = unmetered_line(run),
                .details = show_command(file, run.header.id, store::records_folder(""))};
  ending.answer = {{"result", done && !quality.empty() ? quality : state_text(run)},
                   {"time", run.whole.ranks == 0
                                ? time + "; this start took no step"
                                : fmt::format("{} for {:.0f} {} on {} training rank{}", time,
                                              work_done(run.whole), work_unit(run.whole),
                                              run.whole.ranks, run.whole.ranks == 1 ? "" : "s")},
                   {"speed", speed_line(run)}};
  add_energy_rows(ending, run);
  const std::vector<NamedLine> basis = basis_lines(run);
  add_rows(ending.answer, basis);
  ending.free_rows += basis.size();
  const TrainingLines training = training_lines(run);
  const WasteLines waste = waste_lines(run);
  add_rows(ending.answer, {training.per_work});
  add_rows(ending.answer, {waste.waste, waste.advice, waste.saving});
  ending.extras.push_back({"whole nodes", wholes_line(run.accounts(), unit)});
  if (const run::Usage whole = run.job.usage(); run.job.is_continued())
    ending.extras.push_back(
        {"all starts", fmt::format("{}{}, {}", run.job.missing ? "more than " : "",
                                   run::labelled_time(run, terminal::spoken(whole.wall)),
                                   totals_line(whole.totals, unit))});
  ending.extras.push_back({"forecast", skill_line(run.scores)});
  if (const Texts weights = checkpoint_of(run); !weights.empty()) {
    std::error_code unknown;
    const std::string near = std::filesystem::proximate(weights.front(), unknown);
    ending.extras.push_back(
        {"weights", unknown || near.starts_with("..") ? weights.front() : near, true});
  }
  if (const std::string bad = bad_samples_line(run.trainer.bad_samples); !bad.empty())
    ending.warnings.push_back(bad);
  add_rows(ending.extras, {{"time use", largest_shares(run)}, training.slow_rank, waste.others});
  add_warnings(ending, run);
  make_room_for_warnings(ending);
  return ending;
}

Ending measure_ending(const run::Run& run, const std::string& details) {
  constexpr std::size_t command_columns = 55;
  const terminal::EnergyUnit unit = run::unit_of(run);
  Ending ending{.title = "parajoule measure", .unmetered = unmetered_line(run), .details = details};
  ending.answer = {{"result", fmt::format("{}: {}", status_text(run),
                                          terminal::cut(base::without_controls(run.header.command),
                                                        command_columns))},
                   {"time", times_text(run)}};
  add_energy_rows(ending, run);
  ending.extras.push_back({"whole nodes", wholes_line(run.accounts(), unit)});
  add_requested_rows(ending, run);
  for (const NamedLine& line : job_lines(run)) ending.extras.push_back({line.name, line.text});
  const TrainingLines training = training_lines(run);
  const WasteLines waste = waste_lines(run);
  add_rows(ending.answer, {training.work, training.speed, training.per_work});
  const std::size_t usual_rows = ending.answer.size();
  add_rows(ending.answer, {{"last score", last_scores_line(run.job, 2)}});
  add_rows(ending.answer, attempt_lines(run));
  add_rows(ending.answer, standstill_lines(run));
  ending.free_rows += ending.answer.size() - usual_rows;
  add_rows(ending.answer, {waste.waste, waste.advice, waste.saving});
  const bool has_findings = waste.examined.text.empty();
  if (!has_findings) add_rows(ending.answer, {waste.unjudged});
  add_rows(ending.extras, {training.slow_rank, training.utilisation, training.warm_up});
  add_rows(ending.extras, waste.others_with_advice);
  ending.extras.push_back({"hint", saving_hint(run)});
  add_region_rows(ending, run, unit);
  add_rows(ending.extras,
           {has_findings ? waste.unjudged : waste.examined, waste.modules, waste.start});
  add_warnings(ending, run);
  make_room_for_warnings(ending);
  return ending;
}

}  // namespace parajoule::summary

#include "analysis/show/summary/run_text.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <sstream>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "analysis/predict/simulate/output.h"
#include "analysis/run/run.h"
#include "analysis/run/saving_claim.h"
#include "analysis/run/wording.h"
#include "analysis/show/summary/attempts.h"
#include "analysis/show/summary/beside.h"
#include "analysis/show/summary/energy_text.h"
#include "analysis/show/summary/measure_parts.h"
#include "analysis/show/summary/measure_text.h"
#include "analysis/show/summary/saving_text.h"
#include "analysis/show/summary/summary.h"
#include "analysis/show/summary/told.h"
#include "analysis/show/summary/trace_text.h"
#include "analysis/show/summary/trained_weights.h"
#include "metering/store/folder.h"
#include "runs/terminal/numbers.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {
namespace {

terminal::Table simulated_energies(const run::Run& run) {
  terminal::Table table({{}, {.align = terminal::Table::Align::right}, {}});
  for (const energy::NodeAccount& node : run.accounts())
    for (const energy::SourceAccount& source : node.sources)
      if (source.energy)
        table.add({source.description.device, terminal::watt_hours(*source.energy) + " Wh",
                   source.description.formula.value_or("")});
  return table;
}

/// What `parajoule runs show` says of a simulation: nothing in it was measured or trained, and its
/// numbers have no uncertainty that is known.
std::string simulation_summary(const run::Run& run, std::string_view show_again,
                               terminal::Look look) {
  std::vector<std::string> notes;
  for (const store::Note& note : run.notes)
    if (note.text != store::word_for(run.standing)) notes.push_back(note.text);
  std::string why;
  std::istringstream lines(run.simulation->prediction.bounds);
  for (std::string line; std::getline(lines, line);) why += indented(line);
  return head_text(run.header, "simulated: nothing was trained or measured", show_again, look) +
         section("simulated", simulate::details_text(run.settings), look) +
         section("what bounds a step", why, look) +
         section("energy, simulated", simulated_energies(run).text(look), look) +
         section("how far to trust it", lines_text(notes), look);
}

/// Where each rank ran and how fast. Ranks that are alike and share a host need no table.
std::string rank_paces_text(const run::Run& run, terminal::Look look) {
  if (!run.training) return {};
  const run::Training& training = *run.training;
  std::map<int, const run::Rank*> ranks;
  bool differ = !training.slow_ranks.empty();
  for (const auto* group : {&training.ranks, &training.ranks_without_steps, &training.servers})
    for (const run::Rank& rank : *group) {
      ranks[rank.rank] = &rank;
      differ = differ || rank.speed || rank.host != training.ranks.front().host;
    }
  if (ranks.size() < 2 || !differ) return {};
  constexpr auto right = terminal::Table::Align::right;
  terminal::Table table({{"rank"}, {"host"}, {"samples", right}, {"per sample", right}, {""}});
  for (const auto& [number, rank] : ranks) {
    const base::Seconds sum(std::accumulate(rank->paces.begin(), rank->paces.end(), 0.0));
    std::vector<std::string> cells = {
        std::to_string(number), rank->host.empty() ? "-" : rank->host,
        fmt::format("{:.0f}", rank->computed_samples),
        rank->paces.empty() ? "-" : terminal::step_time(sum / double(rank->paces.size()))};
    if (std::ranges::contains(training.servers, number, &run::Rank::rank))
      cells.emplace_back("server");
    if (std::ranges::contains(training.slow_ranks, number, &run::SlowRank::rank))
      cells.emplace_back("slow");
    table.add(cells);
  }
  return table.text(look);
}

std::string stages_text(const run::Run& run, terminal::Look look) {
  if (!run.training || run.training->stages.empty()) return {};
  const std::string bubble = run::bubble_sentence(run);
  constexpr auto right = terminal::Table::Align::right;
  terminal::Table table(
      {{"stage"},
       {"blocks"},
       {"ranks"},
       {"forward, s", right},
       {"backward, s", right},
       {"bubble, s", right},
       {"memory", right},
       {fmt::format("Wh {}", run.label() ? energy::name_of(*run.label()) : ""), right},
       {"in bubble", right}});
  for (int number = 0; const run::Stage& stage : run.training->stages) {
    const auto energy = [&](base::Joules joules) {
      return stage.metered ? terminal::rounded(joules.value / 3600) : "-";
    };
    table.add({std::to_string(number++), stage.blocks, stage.ranks,
               terminal::rounded(stage.forward.count()), terminal::rounded(stage.backward.count()),
               terminal::rounded(stage.bubble.count()),
               stage.peak_bytes ? terminal::amount(*stage.peak_bytes, "B") : "-",
               energy(stage.energy), energy(stage.bubble_energy)});
  }
  return table.text(look) + (bubble.empty() ? "" : indented(bubble)) +
         lines_text(run::stage_notes(run));
}

/// A row for each rank, and a column for each number that the method has.
std::string staleness_text(const std::vector<run::RankStaleness>& ranks, terminal::Look look) {
  using run::RankStaleness;
  if (ranks.empty()) return {};
  std::vector<terminal::Table::Column> columns = {{.heading = "rank"}};
  std::vector<std::optional<double> RankStaleness::*> numbers;
  for (const auto& [heading, number] : {std::pair{"mean", &RankStaleness::mean},
                                        {"highest", &RankStaleness::most},
                                        {"most steps ahead", &RankStaleness::lead},
                                        {"dropped gradients", &RankStaleness::dropped}}) {
    if (!(std::ranges::max(ranks, {}, number).*number)) continue;
    columns.push_back({.heading = heading, .align = terminal::Table::Align::right});
    numbers.push_back(number);
  }
  terminal::Table table(columns);
  for (const RankStaleness& rank : ranks) {
    std::vector<std::string> cells = {std::to_string(rank.rank)};
    for (const auto number : numbers) {
      const int decimals = number == &RankStaleness::mean ? 2 : 0;
      cells.push_back(rank.*number ? fmt::format("{:.{}f}", *(rank.*number), decimals) : "-");
    }
    table.add(cells);
  }
  return table.text(look);
}

}  // namespace

std::string run_text(const std::filesystem::path& file, terminal::Look look, std::size_t columns) {
  const run::Run run = run::load_job(file, run::Basis::sampled);
  const std::string again = show_command(file, run.header.id, store::records_folder(""));
  if (run.is_command()) return measure_text(run, {again, look, std::min(columns, most_columns)});
  if (run.trace && run.training)
    return trace_text(run, {again, look, std::min(columns, most_columns)});
  if (run.simulation && !run.simulation->has_trained) return simulation_summary(run, again, look);
  std::vector<std::string> saved;
  for (const NamedLine& line : saving_lines(run::saving_proof(run)))
    saved.push_back(line.name + ": " + line.text);
  return summary_text(run, again, look) + section("lower power limits", lines_text(saved), look) +
         section("stages", stages_text(run, look), look) +
         section(run.simulation ? "simulated ranks" : "ranks", rank_paces_text(run, look), look) +
         section("staleness of gradients", staleness_text(run.trainer.staleness, look), look) +
         section("energy by both definitions", beside_text(run, look), look) +
         section("whole training", starts_table(run.job, look), look) +
         section("trained weights", lines_text(checkpoint_of(run)), look);
}

}  // namespace parajoule::summary

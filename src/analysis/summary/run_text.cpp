#include "analysis/summary/run_text.h"

#include <algorithm>
#include <array>
#include <sstream>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "analysis/metrics/record_ranks.h"
#include "analysis/metrics/run_account.h"
#include "analysis/report/moments.h"
#include "analysis/simulate/output.h"
#include "analysis/summary/beside.h"
#include "analysis/summary/energy_text.h"
#include "analysis/summary/loader_advice.h"
#include "analysis/summary/measure_parts.h"
#include "analysis/summary/measure_text.h"
#include "analysis/summary/saving_text.h"
#include "analysis/summary/summary.h"
#include "analysis/summary/told.h"
#include "analysis/summary/whole_training.h"
#include "base/public_names.h"
#include "metering/measure/account.h"
#include "metering/store/folder.h"
#include "metering/store/reader.h"
#include "runs/terminal/numbers.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {
namespace {

terminal::Table simulated_energies(const metrics::StretchAccount& whole) {
  terminal::Table table({{}, {.align = terminal::Table::Align::right}, {}});
  for (const energy::NodeAccount& node : whole.nodes)
    for (const energy::SourceAccount& source : node.sources)
      if (source.energy)
        table.add({source.description.device, terminal::watt_hours(*source.energy) + " Wh",
                   source.description.formula.value_or("")});
  return table;
}

/// What `parajoule runs show` says of a simulation: nothing in it was measured or trained, and its
/// numbers have no uncertainty that is known.
std::string simulation_summary(const store::Reader& record, std::string_view show_again,
                               terminal::Look look) {
  const metrics::RunAccount account = metrics::account_of(record);
  std::vector<std::string> notes;
  for (const store::Note& note : account.notes)
    if (note.text != store::word_for(account.summary.standing)) notes.push_back(note.text);
  store::Run run = record.run();
  const std::size_t words = run.command.find(' ', run.command.find(' ') + 1);
  run.command.replace(0, words, base::public_name(run.command.substr(0, words)));
  std::string why;
  std::istringstream lines(record.setting("rehearsal.why").value_or(""));
  for (std::string line; std::getline(lines, line);) why += indented(line);
  return head_text(run, "simulated: nothing was trained or measured", show_again, look) +
         section("simulated", simulate::details_text(record.rows<store::Setting>(), run.version),
                 look) +
         section("what bounds a step", why, look) +
         section("energy, simulated", simulated_energies(account.whole).text(look), look) +
         section("how far to trust it", lines_text(notes), look);
}

/// Where each rank ran and how fast. Ranks that are alike and share a host need no table.
std::string rank_paces_text(const store::Reader& record, terminal::Look look) {
  const report::RunRanks run = metrics::ranks_in(record);
  if (run.ranks.size() < 2) return {};
  const std::vector<report::SlowRank> slow = report::slow_ranks(std::array{&run}, 1);
  const auto stands_out = [&](const report::RankWork& rank) {
    return rank.speed || rank.host != run.ranks.front().host;
  };
  if (slow.empty() && std::ranges::none_of(run.ranks, stands_out)) return {};
  constexpr auto right = terminal::Table::Align::right;
  terminal::Table table({{"rank"}, {"host"}, {"samples", right}, {"per sample", right}, {""}});
  for (const report::RankWork& rank : run.ranks) {
    const auto pace = report::sample_of(rank.blocks);
    const bool is_slow = std::ranges::count(slow, rank.rank, &report::SlowRank::rank) > 0;
    std::vector<std::string> cells = {std::to_string(rank.rank),
                                      rank.host.empty() ? "-" : rank.host,
                                      fmt::format("{:.0f}", rank.samples),
                                      pace ? terminal::step_time(base::Seconds(pace->mean)) : "-"};
    if (rank.server || is_slow) cells.emplace_back(rank.server ? "server" : "slow");
    table.add(cells);
  }
  return table.text(look);
}

std::string stages_text(const report::RunStages& run, terminal::Look look) {
  if (run.stages.empty()) return {};
  constexpr auto right = terminal::Table::Align::right;
  terminal::Table table({{"stage"},
                         {"blocks"},
                         {"ranks"},
                         {"forward, s", right},
                         {"backward, s", right},
                         {"bubble, s", right},
                         {"memory", right},
                         {"Wh " + run.label, right},
                         {"in bubble", right}});
  for (int number = 0; const report::StageUse& stage : run.stages) {
    const auto energy = [&](base::Joules joules) {
      return stage.metered ? terminal::rounded(joules.value / 3600) : "-";
    };
    table.add({std::to_string(number++), stage.blocks, stage.ranks,
               terminal::rounded(stage.forward.count()), terminal::rounded(stage.backward.count()),
               terminal::rounded(stage.bubble.count()),
               stage.peak_bytes ? terminal::amount(*stage.peak_bytes, "B") : "-",
               energy(stage.energy), energy(stage.bubble_energy)});
  }
  return table.text(look) + (run.bubble.empty() ? "" : indented(run.bubble)) +
         lines_text(run.notes);
}

/// A row for each rank, and a column for each number that the method has.
std::string staleness_text(const store::Reader& record, terminal::Look look) {
  using report::RankStaleness;
  const std::vector<RankStaleness> ranks = metrics::staleness_in(record);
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
  const store::Reader record(file);
  const std::string again = show_command(file, record.run().id, store::records_folder(""));
  if (record.run().kind == store::Kind::measure) {
    const measure::Account account = measure::account_of(record);
    return measure_text(account,
                        {conversions_in(account), again, look, std::min(columns, most_columns)});
  }
  if (record.run().kind == store::Kind::rehearsal) return simulation_summary(record, again, look);
  const metrics::RunWithSeries read = metrics::account_with_series(record);
  const metrics::RunAccount& account = read.account;
  std::vector<std::string> saved;
  for (const NamedLine& line :
       saving_lines(measure::proof_in(record.rows<store::Setting>(), account.whole.nodes)))
    saved.push_back(line.name + ": " + line.text);
  const std::string advice = loader_advice(record, account.summary);
  return summary_text(account, again, look, gpu_use_in(record)) +
         section("lower power limits", lines_text(saved), look) +
         section("advice", advice.empty() ? "" : indented(advice), look) +
         section("stages", stages_text(metrics::stage_uses_in(record, read), look), look) +
         section("ranks", rank_paces_text(record, look), look) +
         section("staleness of gradients", staleness_text(record, look), look) +
         section("energy by both definitions", beside_text(record, account, look), look) +
         section("whole training", whole_training_text(whole_training(record), look), look) +
         section("trained weights", lines_text(checkpoint_of(record)), look);
}

}  // namespace parajoule::summary

#include "analysis/summary/beside.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <map>

#include <fmt/format.h>

#include "analysis/summary/energy_text.h"
#include "metering/store/tables.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

using base::Joules;

constexpr double notable = 1e-6;  // single precision, in which some tools count

std::optional<base::Joules> joules_setting(const store::Reader& record, const std::string& key) {
  const auto number = run::number_setting(record, key);
  if (!number) return {};
  return base::Joules{*number};
}

/// Our account of each source, by its number in the record.
std::map<int, const energy::SourceAccount*> accounts_of(const std::vector<store::Source>& sources,
                                                        const run::Run& run) {
  std::map<int, std::vector<int>> nodes;
  for (const store::Source& source : sources) nodes[source.node].push_back(source.source);
  std::map<int, const energy::SourceAccount*> accounts;
  for (const run::Node& node : run.nodes) {
    const std::vector<int>& numbers = nodes[node.machine.node];
    const auto& own = node.account.sources;
    for (std::size_t i = 0; i < std::min(numbers.size(), own.size()); ++i)
      accounts[numbers[i]] = &own[i];
  }
  return accounts;
}

template <energy::Label label>
void add_total(const std::optional<energy::Total<label>>& total, const Beside& whole,
               std::vector<Beside>& all) {
  if (!total) return;
  Beside row = whole;
  row.ours = total->energy();
  row.uncertainty = total->uncertainty();
  row.label = energy::name_of(label);
  all.push_back(std::move(row));
}

std::string cell(const std::optional<Joules>& energy) {
  return energy ? joules_text(*energy) : "-";
}

/// Where the file's number is not what its readings give by the tool's own rule.
std::string told_text(const std::vector<Beside>& rows) {
  std::string text;
  for (const Beside& row : rows)
    if (row.told && row.theirs && std::abs(row.told->value / row.theirs->value - 1) > notable)
      text +=
          indented(fmt::format("{}: the file says {}, but its readings give {} by the same rule",
                               row.what, joules_text(*row.told), joules_text(*row.theirs)));
  return text;
}

}  // namespace

std::optional<double> Beside::difference() const {
  if (is_part || !ours || !theirs || !(theirs->value > 0)) return {};
  return *ours / *theirs - 1;
}

std::vector<Beside> beside(const store::Reader& record, const run::Run& run) {
  if (!record.setting("import.tool")) return {};
  const auto sources = record.rows<store::Source>();
  const auto accounts = accounts_of(sources, run);
  std::vector<Beside> rows;
  for (const store::Source& source : sources) {
    if (source.quantity != store::Quantity::energy && source.quantity != store::Quantity::power)
      continue;
    Beside row{.what = source.device,
               .theirs = joules_setting(record, fmt::format("theirs.{}.joules", source.source)),
               .told = joules_setting(record, fmt::format("theirs.{}.told_joules", source.source)),
               .label = store::text_of(source.label)};
    if (const auto found = accounts.find(source.source); found != accounts.end()) {
      row.ours = found->second->energy;
      row.uncertainty = found->second->uncertainty;
    }
    rows.push_back(std::move(row));
  }
  const Beside whole{.what = "whole run",
                     .theirs = joules_setting(record, "theirs.joules"),
                     .told = joules_setting(record, "theirs.told_joules")};
  const std::size_t before = rows.size();
  add_total(run.whole.totals.measured, whole, rows);
  add_total(run.whole.totals.modelled, whole, rows);
  add_total(run.whole.totals.simulated, whole, rows);
  if (rows.size() == before) rows.push_back(whole);
  for (std::size_t i = before; i < rows.size(); ++i) rows[i].is_part = rows.size() > before + 1;
  return rows;
}

std::vector<std::string> import_doubts(const store::Reader& record, const run::Run& run) {
  std::vector<std::string> doubts;
  if (const auto doubt = record.setting("import.doubt")) doubts.push_back(*doubt);
  constexpr double nearly_all = 0.995;  // the rest stays below 1 % even at twice the mean power
  const energy::SourceAccount* least = nullptr;
  std::size_t partial = 0;
  for (const run::Node& node : run.nodes)
    for (const energy::SourceAccount& source : node.account.sources) {
      const bool counts = source.counts || energy::is_whole(source.description.device_kind);
      if (!counts || !source.energy || source.covered >= nearly_all * run.wall()) continue;
      ++partial;
      if (!least || source.covered < least->covered) least = &source;
    }
  if (least)
    doubts.push_back(fmt::format(
        "the energy is too low: the readings of {} cover only {:.1f} s of {:.1f} s{}",
        least->description.device, least->covered.count(), run.wall().count(),
        partial > 1 ? fmt::format(", and those of {} more have gaps too", partial - 1) : ""));
  return doubts;
}

std::string joules_text(Joules energy) {
  const double size = std::abs(energy.value);
  const int digits = size > 0 ? int(std::floor(std::log10(size))) + 1 : 1;
  return fmt::format("{:.{}f} J", energy.value, std::clamp(7 - digits, 0, 9));
}

std::string definitions_text(const store::Reader& record) {
  const std::string tool = record.setting("import.tool").value_or("");
  std::string text;
  const auto add = [&](const std::string& what, const std::string& key) {
    if (const auto said = record.setting("theirs." + key))
      text += indented(fmt::format("{}: {}", what, *said));
  };
  add(tool + " counts", "counts");
  add("why they differ", "differs");
  return text;
}

std::string beside_text(const store::Reader& record, const run::Run& run, terminal::Look look) {
  const std::vector<Beside> rows = beside(record, run);
  if (rows.empty()) return {};
  terminal::Table table({{},
                         {.heading = record.setting("import.tool").value_or(""),
                          .align = terminal::Table::Align::right},
                         {.heading = "ours", .align = terminal::Table::Align::right},
                         {.heading = ""},
                         {.heading = "difference", .align = terminal::Table::Align::right}});
  for (const Beside& row : rows) {
    const auto difference = row.difference();
    std::string ours = cell(row.ours);
    if (row.ours && row.uncertainty.whole().value > 0)
      ours += fmt::format(" ± {}", terminal::rounded(row.uncertainty.whole().value));
    table.add({row.what, cell(row.theirs), ours, std::string(row.label),
               difference ? fmt::format("{:+.4f} %", 100 * *difference) : "-"});
  }
  std::string text = table.text(look) + told_text(rows);
  if (const auto energy = run.tool_energy)
    text += fmt::format("with --profile {}, the energy of the run is {}\n",
                        record.setting("meter_profile").value_or(""), joules_text(*energy));
  return text + definitions_text(record);
}

}  // namespace parajoule::summary

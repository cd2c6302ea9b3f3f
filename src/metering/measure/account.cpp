#include "metering/measure/account.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <string_view>
#include <variant>

#include <fmt/format.h>

#include "metering/measure/series.h"
#include "metering/measure/settings.h"
#include "metering/measure/spans.h"

namespace parajoule::measure {
namespace {

using base::Seconds;
using energy::Span;

/// Spans that touch are put together: where several processes are in a region, the node's energy
/// is counted once. Of one without length there is nothing to tell.
std::vector<Span> joined(std::vector<Span> spans) {
  std::erase_if(spans, [](const Span& span) { return span.length() <= Seconds(0); });
  std::ranges::sort(spans, {}, &Span::begin);
  std::vector<Span> all;
  for (const Span& span : spans) {
    if (!all.empty() && span.begin <= all.back().end)
      all.back().end = std::max(all.back().end, span.end);
    else
      all.push_back(span);
  }
  return all;
}

/// A region is a part of the run, whatever its file says.
Span within(Span whole, Span part) {
  return {std::clamp(part.begin, whole.begin, whole.end),
          std::clamp(part.end, whole.begin, whole.end)};
}

RegionEnergy energy_of(const std::vector<Span>& spans, const energy::Series& series) {
  RegionEnergy found{.device = series.description.device, .label = series.description.label};
  if (spans.empty()) return found;
  const energy::SourceAccount account =
      energy::account(near(series, {spans.front().begin, spans.back().end}), spans);
  found.energy = account.energy;
  found.uncertainty = account.uncertainty;
  found.covered = account.covered;
  return found;
}

using base::Joules;
using base::Seconds;
using energy::Span;

/// The accelerators that somebody computed on in a span, each with what shows it. Whatever holds a
/// part of them was not idle either.
std::map<std::string, std::string> used_in(const std::vector<energy::Series>& series, Span span) {
  constexpr double busy = 0.05;  // a look at a GPU costs it less
  std::map<std::string, std::string> used;
  for (const energy::Series& one : series) {
    const energy::Description& is = one.description;
    if (is.device_kind != "gpu" || is.quantity != energy::Quantity::utilisation) continue;
    double sum = 0;
    double most = 0;
    int count = 0;
    for (const energy::Row& row : one.rows) {
      const auto* value = std::get_if<double>(&row.reading);
      if (!value || row.at < span.begin || row.at > span.end) continue;
      sum += *value;
      most = std::max(most, *value);
      ++count;
    }
    if (is.unit == "processes" && most > 0)
      used[is.device] = fmt::format("{} processes computed on it", most);
    else if (is.unit == "fraction" && count > 0 && sum / count > busy && !used.contains(is.device))
      used[is.device] = fmt::format("it was {:.0f} % busy", 100 * sum / count);
  }
  const auto direct = used;
  for (const energy::Series& one : series) {
    const auto part = direct.find(one.description.device);
    if (part != direct.end() && one.description.part_of)
      used.emplace(*one.description.part_of,
                   fmt::format("{} within it was used", one.description.device));
  }
  if (direct.empty()) return used;
  for (const energy::Series& one : series)
    if (energy::is_whole(one.description.device_kind))
      used.emplace(one.description.device, fmt::format("{} was used", direct.begin()->first));
  return used;
}

NodeEnergy energy_of(const store::Node& node, const std::vector<energy::Series>& series,
                     const Account& account) {
  // The whole of it if the meter was killed.
  const Span read = span_of(series).value_or(Span{});
  const Span span = span_in(account.settings, command_span, node.node, read.end).value_or(read);
  NodeEnergy energy{.node = node, .command = {.span = span, .sources = {}, .totals = {}}};
  const std::string key = fmt::format("command.{}.cpu_seconds", node.node);
  if (const auto seconds = number_in<double>(account.settings, key)) energy.cpu = Seconds(*seconds);
  if (span.length() <= Seconds(0)) return energy;
  energy.command = energy::account(series, span);
  energy.idle = span_in(account.settings, idle_span, node.node, span.begin);
  if (!energy.idle || energy.idle->length() <= Seconds(0)) return energy;
  const auto used = used_in(series, *energy.idle);
  energy.above = above_idle(energy.command, energy::account(series, *energy.idle), used);
  for (energy::SourceAccount& source : energy.command.sources)
    if (const auto found = used.find(source.description.device);
        found != used.end() && source.energy)
      source.remarks.push_back(
          fmt::format("no energy above idle, because before the command {}", found->second));
  return energy;
}

/// The memory or a package of a GPU is no further one, and neither is what a node's own meter tells
/// of its accelerators, unless nothing else does.
int accelerators_of(const energy::NodeAccount& node) {
  std::map<std::string, const energy::Description*> devices;
  for (const energy::SourceAccount& source : node.sources)
    devices.emplace(source.description.device, &source.description);
  const auto around = [&](const energy::Description& part) -> const energy::Description* {
    const auto found = part.part_of ? devices.find(*part.part_of) : devices.end();
    return found == devices.end() ? nullptr : found->second;
  };
  std::set<std::string> own, divisions;
  for (const energy::SourceAccount& source : node.sources) {
    if (source.description.device_kind != "gpu" || !source.energy) continue;
    const energy::Description* gpu = &source.description;
    const energy::Description* whole = around(*gpu);
    // A record may hold nonsense, such as parts of each other.
    for (std::size_t i = 0; whole && whole->device_kind == "gpu" && i < devices.size(); ++i) {
      gpu = whole;
      whole = around(*gpu);
    }
    (whole && whole->device_kind == "node" ? divisions : own).insert(gpu->device);
  }
  return int((own.empty() ? divisions : own).size());
}

void add_up(Account& account) {
  account.above.emplace();
  for (const NodeEnergy& node : account.nodes) {
    account.wall = std::max(account.wall, node.command.span.length());
    account.totals += node.command.totals;
    account.accelerators += accelerators_of(node.command);
    if (node.cpu) account.cpu = account.cpu.value_or(Seconds(0)) + *node.cpu;
    if (node.above && account.above)
      *account.above += node.above->totals;
    else
      account.above.reset();
  }
  if (account.nodes.empty()) account.above.reset();
  if (account.accelerators > 0 && account.wall > Seconds(0))
    account.figures =
        energy::figures(account.totals, {.devices = account.accelerators, .wall = account.wall});
}

/// Each process has a number; those that train have no regions under it.
void add_regions(const store::Reader& record,
                 const std::map<int, std::vector<energy::Series>>& series, Account& account) {
  std::vector<TrainingRank> ranks = training_ranks(account.settings);
  std::map<int, std::vector<store::Phase>> phases;
  std::vector<store::Phase> training;
  std::map<int, int> nodes;  // of processes
  // A setting says on which node a process ran; else it is the only one.
  record.each<store::Phase>([&](const store::Phase& phase) {
    if (std::ranges::count(ranks, phase.rank, &TrainingRank::process) > 0) {
      training.push_back(phase);
      return;
    }
    const auto [process, fresh] = nodes.try_emplace(phase.rank);
    if (fresh)
      process->second =
          number_in<int>(account.settings, fmt::format("process.{}.node", phase.rank)).value_or(0);
    phases[process->second].push_back(phase);
  });
  std::map<int, const energy::NodeAccount*> accounts;
  for (const NodeEnergy& node : account.nodes) {
    accounts[node.node.node] = &node.command;
    const auto own = series.find(node.node.node);
    if (own == series.end()) continue;
    for (Region& region :
         regions_of(phases[node.node.node], own->second, node.command, node.node.node))
      account.regions.push_back(std::move(region));
  }
  if (!ranks.empty())
    account.training =
        training_of(std::move(ranks), training, record.rows<store::Step>(), series, accounts);
}

}  // namespace

std::vector<Region> regions_of(std::span<const store::Phase> phases,
                               std::span<const energy::Series> series,
                               const energy::NodeAccount& whole, int node) {
  std::vector<Region> regions;
  std::map<std::string, std::vector<Span>> spans;
  for (const store::Phase& phase : phases) {
    auto& all = spans[phase.name];
    if (all.empty()) regions.push_back({.name = phase.name, .node = node});
    all.push_back(within(whole.span, {phase.begin, phase.end}));
  }
  for (Region& region : regions) {
    region.entered = std::int64_t(spans[region.name].size());
    const std::vector<Span> times = joined(spans[region.name]);
    for (const Span& span : times) region.time += span.length();
    for (std::size_t i = 0; i < series.size() && i < whole.sources.size(); ++i) {
      if (!energy::energetic(series[i].description)) continue;
      region.energies.push_back(energy_of(times, series[i]));
      region.energies.back().counts = whole.sources[i].counts;
    }
  }
  return regions;
}

MeteringNotes take_metering_notes(std::vector<store::Note>& notes) {
  const auto add_once = [](std::vector<std::string>& lines, std::string line) {
    if (std::ranges::find(lines, line) == lines.end()) lines.push_back(std::move(line));
  };
  MeteringNotes found;
  std::erase_if(notes, [&](store::Note& note) {
    if (note.text.starts_with(store::not_metered))
      add_once(found.unmetered, note.text.substr(store::not_metered.size()));
    else if (note.text.starts_with(store::not_measured))
      add_once(found.unmeasured, note.text.substr(store::not_measured.size()));
    else if (note.text.starts_with(store::metering_cost))
      found.metering_cost.push_back(std::move(note.text));
    else
      return false;
    return true;
  });
  return found;
}

std::optional<Span> span_of(const std::vector<energy::Series>& series) {
  std::optional<Span> span;
  for (const energy::Series& one : series)
    for (const energy::Row& row : one.rows) {
      if (!span) span = {row.at, row.at};
      span->begin = std::min(span->begin, row.at);
      span->end = std::max(span->end, row.at);
    }
  return span;
}

std::optional<std::string> Account::setting(std::string_view key) const {
  const auto value = find(settings, key);
  return value ? std::optional(std::string(*value)) : std::nullopt;
}

energy::NodeAccount above_idle(const energy::NodeAccount& command, const energy::NodeAccount& idle,
                               const std::map<std::string, std::string>& used) {
  std::vector<energy::SourceAccount> sources = command.sources;
  for (std::size_t i = 0; i < sources.size(); ++i) {
    energy::SourceAccount& source = sources[i];
    source.mean_power.reset();
    source.peak_power.reset();
    source.remarks.clear();
    const energy::SourceAccount& before = idle.sources[i];
    if (!source.energy) continue;
    if (!before.energy || before.covered <= Seconds(0)) {
      source.energy.reset();
      source.remarks.push_back("was not metered while idle");
      continue;
    }
    if (used.contains(source.description.device)) {
      source.energy.reset();
      source.remarks.push_back("was not idle");
      continue;
    }
    const double times = source.covered / before.covered;
    const Joules whole = *source.energy;
    source.energy = whole - *before.energy * times;
    source.mean_power = *source.energy / source.covered;
    source.uncertainty.resolution.value = std::hypot(source.uncertainty.resolution.value,
                                                     times * before.uncertainty.resolution.value);
    source.uncertainty.bias.value =
        std::abs(source.energy->value) * energy::bias_of(source.description);
  }
  energy::NodeAccount above = energy::added_up(std::move(sources), command.span);
  for (std::size_t i = 0; i < above.sources.size(); ++i) {
    if (!command.sources[i].counts || above.sources[i].energy) continue;
    const energy::Label label = command.sources[i].description.label;
    if (label == energy::Label::measured) above.totals.measured.reset();
    if (label == energy::Label::modelled) above.totals.modelled.reset();
    if (label == energy::Label::simulated) above.totals.simulated.reset();
  }
  return above;
}

Account account_of(const store::Reader& record) {
  Account account{.run = record.run(), .standing = record.standing(), .nodes = {}};
  account.settings = record.rows<store::Setting>();
  const auto series = series_of(record);
  for (const store::Node& node : record.rows<store::Node>()) {
    const auto own = series.find(node.node);
    account.nodes.push_back(energy_of(
        node, own == series.end() ? std::vector<energy::Series>() : own->second, account));
  }
  account.expected_nodes =
      std::max(number_in<int>(account.settings, "nodes").value_or(1), int(account.nodes.size()));
  account.status = number_in<int>(account.settings, "status");
  account.notes = record.rows<store::Note>();
  MeteringNotes metering = take_metering_notes(account.notes);
  account.unmeasured = std::move(metering.unmeasured);
  account.unmetered = std::move(metering.unmetered);
  account.metering_cost = std::move(metering.metering_cost);
  add_up(account);
  add_regions(record, series, account);
  return account;
}

}  // namespace parajoule::measure

#include "metering/measure/saving_record.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/error.h"
#include "base/json.h"
#include "metering/measure/series.h"
#include "metering/measure/settings.h"

namespace parajoule::saving {
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Energy, measured, gpus, modelled)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(NodeWindow, node, begin, settled, end, steps, settled_steps,
                                   energy, settled_energy, cut_off, interrupted, waits, limits)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Window, lowered, nodes)
}  // namespace parajoule::saving

namespace parajoule::measure {
namespace {

saving::Energy joules_in(const energy::NodeAccount& node) {
  saving::Energy sum;
  for (const energy::SourceAccount& source : node.sources) {
    if (!source.counts || !source.energy) continue;
    const bool measured = source.description.label == energy::Label::measured;
    (measured ? sum.measured : sum.modelled) += source.energy->value;
    if (measured && source.description.device_kind == "gpu") sum.gpus += source.energy->value;
  }
  return sum;
}

bool is_sound(const saving::Window& window) {
  return !window.nodes.empty() && std::ranges::all_of(window.nodes, [](const auto& node) {
    return node.begin <= node.settled && node.settled < node.end && node.settled_steps > 1e-6 &&
           node.steps >= node.settled_steps && node.steps < 1e12 && !node.limits.empty();
  });
}

saving::Round round_in(const store::Setting& setting) {
  saving::Round round;
  try {
    base::parse_json(setting.value).get_to(round);
  } catch (const nlohmann::json::exception&) {
    round.clear();
  }
  if (round.empty() || !std::ranges::all_of(round, is_sound))
    throw base::Error(base::Fault::input,
                      fmt::format("the setting {} of the record is damaged", setting.key));
  return round;
}

/// The energy of the whole run. Nodes whose records are missing count as in the windows.
double whole_joules(const Proof& proof, std::span<const energy::NodeAccount> nodes,
                    saving::Cost cost) {
  saving::Window whole;
  for (const energy::NodeAccount& node : nodes) whole.nodes.push_back({.energy = joules_in(node)});
  double all = 0, recorded = 0;
  for (const saving::Round& round : proof.rounds)
    for (saving::Window window : round) {
      all += window.spent(cost);
      window.nodes.resize(std::min(window.nodes.size(), nodes.size()));
      recorded += window.spent(cost);
    }
  return recorded > 0 ? whole.spent(cost) * all / recorded : 0;
}

}  // namespace

nlohmann::json window_json(const saving::NodeWindow& window) { return window; }

saving::NodeWindow node_window_in(const nlohmann::json& object) {
  return object.get<saving::NodeWindow>();
}

store::Setting round_setting(int number, const saving::Round& round) {
  return {fmt::format("{}{}", round_key, number), base::json_text(nlohmann::json(round)), "found"};
}

bool is_read_for_windows(const energy::Description& source) {
  return energy::energetic(source) && !energy::is_whole(source.device_kind);
}

bool add_energy(std::span<const energy::Series> series, saving::NodeWindow& window) {
  const base::Seconds begin(window.begin), end(window.end);
  std::vector<energy::Series> close;
  for (const auto& [description, rows] : series) {
    if (!is_read_for_windows(description)) continue;
    const auto first =
        std::ranges::lower_bound(rows, begin - readings_before, {}, &energy::Row::at);
    const auto last = std::ranges::lower_bound(rows, end, {}, &energy::Row::at);
    close.push_back({description, {first, last == rows.end() ? last : last + 1}});
  }
  const energy::NodeAccount all = energy::account(close, {begin, end});
  window.energy = joules_in(all);
  window.settled_energy = joules_in(energy::account(close, {base::Seconds(window.settled), end}));
  // A GPU that fails would otherwise look like a saving.
  const auto has_energy = [&](const energy::SourceAccount& gpu) {
    return gpu.description.device_kind != "gpu" ||
           std::ranges::any_of(all.sources, [&](const energy::SourceAccount& source) {
             return source.energy && source.description.device == gpu.description.device;
           });
  };
  return std::ranges::all_of(all.sources, has_energy) && all.totals.measured &&
         all.totals.measured->partial().empty();
}

std::optional<Proof> proof_in(const std::vector<store::Setting>& settings,
                              std::span<const energy::NodeAccount> nodes) {
  using saving::Cost;
  const auto percent = number_in<double>(settings, allowed_key);
  if (!percent) return {};
  Proof proof{.allowed = *percent / 100};
  for (const store::Setting& setting : settings)
    if (setting.key.starts_with(round_key)) proof.rounds.push_back(round_in(setting));
  std::ranges::sort(proof.rounds, {}, [](const auto& round) { return round[0].nodes[0].end; });
  proof.references = saving::ledger_of(proof.rounds, Cost::seconds).references();
  if (proof.references < saving::least_references) return proof;
  base::Seconds wall{0};
  for (const energy::NodeAccount& node : nodes) wall = std::max(wall, node.span.length());
  proof.slowdown = saving::slowdown_of(proof.rounds, wall.count());
  proof.measured_joules = whole_joules(proof, nodes, Cost::measured);
  for (const Cost cost : {Cost::measured, Cost::gpus, Cost::modelled})
    if (const double joules = whole_joules(proof, nodes, cost); joules > 0)
      proof.saved[cost] = saving::saving_of(proof.rounds, cost, joules);
  return proof;
}

std::vector<store::Setting> with_recomputed_windows(const store::Reader& record) {
  auto by_number = series_of(record);
  std::map<std::string, std::vector<energy::Series>> series;
  std::vector<store::Setting> settings = record.rows<store::Setting>();
  for (const store::Node& node : record.rows<store::Node>()) {
    const base::Seconds shift(number_in<double>(settings, shift_key + node.boot_id).value_or(0));
    for (energy::Series& source : by_number[node.node])
      for (energy::Row& row : source.rows) row.at -= shift;
    series[node.boot_id] = std::move(by_number[node.node]);
  }
  for (store::Setting& setting : settings) {
    if (!setting.key.starts_with(round_key)) continue;
    saving::Round round = round_in(setting);
    for (saving::Window& window : round)
      for (saving::NodeWindow& part : window.nodes)
        if (series.contains(part.node)) add_energy(series.at(part.node), part);
    setting.value = round_setting(0, round).value;
  }
  return settings;
}

}  // namespace parajoule::measure

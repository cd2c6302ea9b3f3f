#include "analysis/importers/sacct_components.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "analysis/importers/text.h"

namespace parajoule::importers {
namespace sacct_components {
namespace {

std::string value_of(const OldRun& run, std::string_view key) {
  const auto found = std::ranges::find(run.settings, key, &store::Setting::key);
  return found == run.settings.end() ? "" : found->value;
}

void replace(OldRun& run, const std::string& key, const std::string& value) {
  std::erase_if(run.settings, [&](const store::Setting& each) { return each.key == key; });
  set(run, key, value);
}

void add_settings(OldRun& whole, const OldRun& part) {
  for (const char* key : {"devices", "slurm.nodes"}) {
    const double sum =
        number_of(value_of(whole, key)).value_or(0) + number_of(value_of(part, key)).value_or(0);
    if (sum > 0) replace(whole, key, fmt::format("{:.0f}", sum));
  }
  if (value_of(whole, "devices_per_node") != value_of(part, "devices_per_node"))
    replace(whole, "devices_per_node", "");
  if (const std::string list = value_of(part, "slurm.node_list"); !list.empty())
    replace(whole, "slurm.node_list", value_of(whole, "slurm.node_list") + "," + list);
  for (const char* key : {"import.doubt", "slurm.shared_with"})
    if (value_of(whole, key).empty()) set(whole, key, value_of(part, key));
  if (whole.state != store::State::done || part.state == store::State::done) return;
  whole.state = part.state;
  whole.why = part.why;
  replace(whole, "slurm.state", value_of(part, "slurm.state"));
}

/// Components start together, and each has one source on one row of `nodes`.
void add_component(OldRun& whole, OldRun part) {
  add_settings(whole, part);
  const int number = int(whole.sources.size());
  whole.nodes.push_back(unknown_node(number, part.nodes.front().host));
  store::Source& source = whole.sources.emplace_back(std::move(part.sources.front()));
  source.source = source.node = number;
  for (store::Reading& reading : part.readings) {
    reading.source = number;
    whole.readings.push_back(std::move(reading));
  }
  whole.notes.insert(whole.notes.end(), part.notes.begin(), part.notes.end());
  if (!part.theirs.empty())
    whole.theirs.push_back({.source = number, .energy = part.theirs.front().energy});
}

OldRun joined(std::vector<OldRun> parts) {
  bool complete = parts.size() > 1;
  std::size_t metered = 0;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    const std::string id = value_of(parts[i], "slurm.job_id");
    complete = complete && (id + " ").find(fmt::format("+{} ", i)) != std::string::npos;
    metered += parts[i].theirs.empty() ? 0U : 1U;
    parts[i].sources.front().device = "nodes of " + id;
  }
  OldRun whole = std::move(parts.front());
  std::erase_if(whole.theirs, [](const Theirs& each) { return !each.source; });
  for (std::size_t i = 1; i < parts.size(); ++i) add_component(whole, std::move(parts[i]));
  if (metered == 0) return whole;
  base::Joules sum;
  for (const Theirs& each : whole.theirs) sum += each.energy.value_or(base::Joules{0});
  whole.theirs.push_back({.energy = sum});
  if (!complete || metered < parts.size())
    add_doubt(whole,
              "the energy is that of a part of a heterogeneous job: other components are missing "
              "or not metered");
  return whole;
}

}  // namespace
}  // namespace sacct_components

std::vector<OldRun> with_components_joined(std::vector<OldRun> runs) {
  std::vector<OldRun> all;
  std::map<std::string, std::size_t> places;                   // of each job in `all`
  std::map<std::size_t, std::multimap<double, OldRun>> parts;  // by place and component
  for (OldRun& run : runs) {
    std::string id = sacct_components::value_of(run, "slurm.job_id");
    const std::size_t plus = id.find('+'), end = id.find(' ');  // `17+1 on CLUSTER`
    const auto component =
        plus < end ? number_of(id.substr(plus + 1, end - plus - 1)) : std::nullopt;
    if (!component) {
      all.push_back(std::move(run));
      continue;
    }
    const auto [place, is_new] = places.try_emplace(id.erase(plus, end - plus), all.size());
    if (is_new) all.emplace_back();
    parts[place->second].emplace(*component, std::move(run));
  }
  for (auto& [place, components] : parts) {
    std::vector<OldRun> in_order;
    for (auto& each : components) in_order.push_back(std::move(each.second));
    all[place] = sacct_components::joined(std::move(in_order));
  }
  return all;
}

}  // namespace parajoule::importers

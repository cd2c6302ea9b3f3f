#include "analysis/summary/saving_text.h"

#include <fmt/format.h>

#include "analysis/metrics/saving_claim.h"
#include "base/json.h"

namespace parajoule::summary {

std::optional<measure::Proof> proof_of(const measure::Account& account) {
  std::vector<energy::NodeAccount> nodes;
  for (const measure::NodeEnergy& node : account.nodes) nodes.push_back(node.command);
  return measure::proof_in(account.settings, nodes);
}

std::vector<NamedLine> saving_lines(const std::optional<measure::Proof>& proof) {
  if (!proof) return {};
  std::vector<NamedLine> lines = {{"saved", metrics::saved_text(*proof)},
                                  {"slowdown", metrics::slowdown_text(*proof)},
                                  {"limits", metrics::power_limits_text(*proof)},
                                  {"host", metrics::modelled_saving_text(*proof)}};
  std::erase_if(lines, [](const NamedLine& line) { return line.text.empty(); });
  return lines;
}

nlohmann::json saving_json(const std::optional<measure::Proof>& proof) {
  using nlohmann::json;
  using saving::Cost;
  if (!proof) return nullptr;
  const auto estimate = [](const saving::Estimate& share) {
    return json{{"value", share.value}, {"low", share.low}, {"high", share.high}};
  };
  const auto saved = [&](Cost cost) {
    return proof->saved.contains(cost) ? estimate(proof->saved.at(cost)) : json();
  };
  return {{"allowed_slowdown", proof->allowed},
          {"reference_windows", proof->references},
          {"proven", proof->saved.contains(Cost::measured) &&
                         saving::is_proven(proof->saved.at(Cost::measured))},
          {"slowdown", proof->slowdown ? estimate(*proof->slowdown) : json()},
          {"measured", saved(Cost::measured)},
          {"gpus", saved(Cost::gpus)},
          {"modelled", saved(Cost::modelled)}};
}

std::string saving_hint(const measure::Account& account) {
  // docs/results.md has the evidence for both bounds.
  constexpr double high_load = 0.7;
  constexpr base::Seconds long_enough{600};
  if (!account.training || account.training->loop() < long_enough ||
      account.setting(measure::allowed_key) || account.setting("power_cap_watts"))
    return {};
  double drawn = 0, limits = 0;
  for (const measure::NodeEnergy& node : account.nodes)
    for (const energy::SourceAccount& source : node.command.sources) {
      const energy::Description& is = source.description;
      if (!source.counts || !source.mean_power || is.covers.find("NVML") == is.covers.npos)
        continue;
      drawn += is.limit ? source.mean_power->value : 0;
      limits += is.limit.value_or(0);
    }
  if (drawn <= high_load * limits) return {};
  return fmt::format("try --save-energy 5%: the GPUs drew {:.0f} % of their power limit",
                     100 * drawn / limits);
}

}  // namespace parajoule::summary

#include "analysis/show/summary/saving_text.h"

#include <fmt/format.h>

#include "analysis/run/saving_claim.h"
#include "base/json.h"

namespace parajoule::summary {

std::vector<NamedLine> saving_lines(const std::optional<saver::Proof>& proof) {
  if (!proof) return {};
  std::vector<NamedLine> lines = {{"saved", run::saved_text(*proof)},
                                  {"slowdown", run::slowdown_text(*proof)},
                                  {"limits", run::power_limits_text(*proof)},
                                  {"host", run::modelled_saving_text(*proof)},
                                  {"left out", run::damaged_rounds_text(*proof)}};
  std::erase_if(lines, [](const NamedLine& line) { return line.text.empty(); });
  return lines;
}

nlohmann::json saving_json(const std::optional<saver::Proof>& proof) {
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
          {"damaged_rounds", proof->damaged},
          {"proven", proof->verdict == saving::Verdict::saved},
          {"verdict", name_of(proof->verdict)},
          {"seconds_needed", proof->seconds_needed ? json(*proof->seconds_needed) : json()},
          {"slowdown", proof->slowdown ? estimate(*proof->slowdown) : json()},
          {"measured", saved(Cost::measured)},
          {"gpus", saved(Cost::gpus)},
          {"modelled", saved(Cost::modelled)}};
}

std::string saving_hint(const run::Run& run) {
  // Of the 90 published curves above this load, 89 offer a saving of over 2 %; of the other
  // 127, 58.
  constexpr double high_load = 0.7;
  constexpr base::Seconds long_enough{600};  // A shorter training is over before the search is.
  if (!run.training || run.training->loop() < long_enough || run.saves_energy() ||
      run.command.power_cap)
    return {};
  double drawn = 0, limits = 0;
  for (const run::Gpu* gpu : run.gpus(&run::Gpu::counts)) {
    if (!gpu->is_nvidia || !gpu->mean_power || !gpu->limit) continue;
    drawn += gpu->mean_power->value;
    limits += gpu->limit->value;
  }
  if (drawn <= high_load * limits) return {};
  return fmt::format("try --save-energy 5%: the GPUs drew {:.0f} % of their power limit",
                     100 * drawn / limits);
}

}  // namespace parajoule::summary

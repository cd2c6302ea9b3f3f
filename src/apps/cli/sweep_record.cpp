#include "apps/cli/sweep_record.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/metrics/run_account.h"
#include "apps/cli/sweep_rest.h"
#include "apps/cli/sweep_run.h"
#include "metering/store/amend.h"
#include "metering/store/reader.h"

namespace parajoule::cli {
namespace {

constexpr std::string_view origin = "sweep";

void write(const std::filesystem::path& file, const std::map<std::string, std::string>& wanted) {
  store::Amendment amendment;
  {
    const store::Reader record(file);
    for (const auto& [key, value] : wanted)
      if (record.setting(key) != value)
        amendment.settings.push_back({.key = key, .value = value, .origin = std::string(origin)});
  }
  if (!amendment.settings.empty()) store::amend(file, amendment);
}

template <energy::Label label>
void add(RunCost& cost, const char* name, const std::optional<energy::Total<label>>& total) {
  if (total) cost.energy[name] = total->energy();
}

}  // namespace

void tidy(const study::Study& study, const study::Run& run) {
  std::vector<study::Assignment> without_seed = run.point.set;
  std::erase_if(without_seed, [](const study::Assignment& said) { return said.key == "seed"; });
  std::map<std::string, std::string> names = idle_settings(run);
  names["study"] = run.study;
  names["study.regime"] = fmt::format("{}", fmt::join(run.point.series, "; "));
  names["study.point"] = study::point_name(without_seed);
  names["study.repeat"] = fmt::format("{}", run.repeat);
  write(*run.record, names);
  forget_idle(run);
  std::error_code stays;
  if (!study.keep_checkpoints) std::filesystem::remove_all(checkpoints_of(run), stays);
}

RunCost cost_of(const std::filesystem::path& file) {
  const metrics::RunAccount account = metrics::account_of(store::Reader(file));
  RunCost cost{.time = account.summary.whole.length()};
  const energy::Totals& totals = account.whole.totals;
  add(cost, "measured", totals.measured);
  add(cost, "modelled", totals.modelled);
  add(cost, "simulated", totals.simulated);
  return cost;
}

std::optional<Left> left(const std::vector<Known>& runs) {
  const auto all_have = [&](const std::string& label) {
    return std::ranges::all_of(
        runs, [&](const Known& run) { return !run.cost || run.cost->energy.contains(label); });
  };
  constexpr std::array labels = {"measured", "modelled", "simulated"};
  const auto best = std::ranges::find_if(labels, all_have);
  const std::string label = best == labels.end() ? "" : *best;
  std::vector<study::Spent> spent;
  for (const Known& run : runs) {
    spent.push_back({.configuration = run.configuration, .beside = run.beside});
    if (!run.cost) continue;
    const auto energy = run.cost->energy.find(label);
    spent.back().cost =
        study::Cost{.time = run.cost->time,
                    .energy = energy == run.cost->energy.end() ? base::Joules{} : energy->second};
  }
  const auto cost = study::remaining(spent);
  if (!cost) return {};
  return Left{.cost = *cost, .label = label};
}

}  // namespace parajoule::cli

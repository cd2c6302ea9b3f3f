#include "analysis/summary/loader_advice.h"

#include <algorithm>
#include <cmath>
#include <map>

#include <fmt/format.h>

#include "base/parse.h"

namespace parajoule::summary {
namespace {

/// A rank's steps after the settling steps, and after the first, in which cuDNN chooses kernels.
struct SteadySteps {
  base::Seconds begin{0}, data{0}, compute{0}, communication{0};
  std::int64_t count = 0;

  double starved() const {
    constexpr int least_steps = 5;
    return count >= least_steps && compute.count() > 0 ? data / (data + compute + communication)
                                                       : 0;
  }
};

std::map<int, SteadySteps> steady_steps(const store::Reader& record, base::Seconds settled) {
  std::map<int, SteadySteps> ranks;
  for (const store::Step& step : record.rows<store::Step>()) {
    SteadySteps& own =
        ranks.try_emplace(step.rank, SteadySteps{std::max(settled, step.seconds)}).first->second;
    if (step.seconds > own.begin) ++own.count;
  }
  for (const store::Phase& phase : record.rows<store::Phase>()) {
    SteadySteps& own = ranks[phase.rank];
    const base::Seconds time = std::max(phase.end, own.begin) - std::max(phase.begin, own.begin);
    if (phase.name == "data_wait") own.data += time;
    if (phase.name == "exposed_communication") own.communication += time;
    if (phase.name == "forward" || phase.name == "backward" || phase.name == "update")
      own.compute += time;
  }
  return ranks;
}

/// `load` is the number of cores that the loader would keep busy. One more core launches kernels.
std::string remedy(const store::Reader& record, double load, double threads, double cores) {
  const double needed = std::ceil(load);
  if (load < 0.25 || (needed < cores && needed <= threads))
    return "try larger batches, or faster storage if the data is not in memory";
  if (needed < cores) return fmt::format("set loader_threads to about {}", needed);
  const bool fixed = std::ranges::any_of(record.rows<store::Setting>(), [](const auto& row) {
    return row.key == "loader_threads" && row.origin != "cores and ranks";
  });
  return fmt::format("give each rank about {} cores instead of {}{}", needed + 1, cores,
                     fixed && threads < needed ? ", and leave out loader_threads" : "");
}

}  // namespace

std::string loader_advice(const store::Reader& record, const store::Summary& summary) {
  constexpr double least_share = 0.05;
  if (record.setting("device_used") != "cuda") return "";
  const auto ranks = steady_steps(record, summary.settled.value_or(summary.whole).begin);
  const auto worst =
      std::ranges::max_element(ranks, {}, [](const auto& rank) { return rank.second.starved(); });
  if (worst == ranks.end() || worst->second.starved() < least_share) return "";
  const auto fact = [&](std::string_view name) {
    const auto text = record.setting(fmt::format("rank.{}.{}", worst->first, name));
    return base::leading_number<double>(text.value_or("")).value_or(0);
  };
  const SteadySteps& steps = worst->second;
  // Communication gives the loader no time here, because it includes waits for other loaders.
  const double load =
      fact("loader_seconds_per_batch") * double(steps.count) / steps.compute.count();
  if (load == 0) return "";  // The run has not ended, or is of an earlier release.
  return fmt::format("{}: the GPU of rank {} waits for data {:.0f} % of a steady step",
                     remedy(record, load, fact("loader_threads"), fact("cores")), worst->first,
                     100 * steps.starved());
}

}  // namespace parajoule::summary

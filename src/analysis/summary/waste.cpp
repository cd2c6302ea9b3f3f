#include "analysis/summary/waste.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include <fmt/format.h>

namespace parajoule::summary {
namespace waste {

using measure::Cause;

struct Wording {
  Cause cause;
  std::string_view name;
  std::string_view advice;
};

constexpr std::array<Wording, 6> waits = {{
    {Cause::network, "waiting for the network",
     "accumulate gradients in no_sync(), or exchange them less often"},
    {Cause::slow_rank, "waiting for slower ranks",
     "no single rank is shown to be slow; try batches of equal cost"},
    {Cause::evaluation, "waiting for a rank's evaluation",
     "divide the evaluation among all ranks, or evaluate less often"},
    {Cause::checkpoint, "waiting for a rank's checkpoint", "save less often, or in the background"},
    {Cause::pipeline, "pipeline bubble", "use more microbatches, and stages of equal cost"},
    {Cause::unknown, "waiting, cause unknown", ""},
}};

const Wording& wording_of(Cause cause) { return *std::ranges::find(waits, cause, &Wording::cause); }

std::string advice_on_waiting(Cause cause, const measure::Training& training) {
  if (cause != Cause::slow_rank || !training.slow) return std::string(wording_of(cause).advice);
  if (training.slow->phase == "data_wait")
    return fmt::format("load the data of rank {} faster", training.slow->rank);
  return fmt::format("give rank {} less work, or a faster device", training.slow->rank);
}

/// None for a phase that trains, or that lies outside the loop.
std::optional<std::string_view> advice_on(std::string_view phase) {
  if (phase == "data_wait")
    return "use more num_workers in the DataLoader, or prepare the data once";
  if (phase == "evaluation") return "evaluate less often, or in larger batches";
  if (phase == "checkpoint") return wording_of(Cause::checkpoint).advice;
  if (phase == measure::other_phase)
    return "look between the steps: logging, an EMA, or your own loading";
  return {};
}

std::string spaced(std::string name) {
  std::ranges::replace(name, '_', ' ');
  return name;
}

}  // namespace waste

std::vector<measure::PhaseUse> rows_of(const measure::Training& training) {
  std::vector<measure::PhaseUse> rows;
  for (const measure::PhaseUse& use : training.phases) {
    if (use.phase != measure::waiting_phase) {
      rows.emplace_back(use).phase = waste::spaced(use.phase);
      continue;
    }
    for (const auto& [cause, wait] : training.waiting)
      rows.emplace_back(wait).phase = waste::wording_of(cause).name;
  }
  return rows;
}

std::optional<Waste> largest_waste(const measure::Training& training) {
  const base::Seconds loop = training.loop() * double(training.ranks.size());
  std::optional<Waste> largest;
  const auto consider = [&](std::string name, base::Seconds time, std::string advice) {
    if (time > loop * (largest ? largest->share : least_waste))
      largest = {.name = std::move(name), .share = time / loop, .advice = std::move(advice)};
  };
  // A rank's evaluation or slow loader takes as long as another rank waits for it. The wait is the
  // waste that can be avoided, so it wins unless it is clearly shorter.
  for (const auto& [cause, wait] : training.waiting)
    consider(std::string(waste::wording_of(cause).name), wait.time,
             waste::advice_on_waiting(cause, training));
  constexpr double clearly = 1.1;
  const base::Seconds waited = largest ? loop * largest->share : base::Seconds(0);
  for (const measure::PhaseUse& use : training.phases)
    if (const auto advice = waste::advice_on(use.phase); advice && use.time > clearly * waited)
      consider(waste::spaced(use.phase), use.time, std::string(*advice));
  return largest;
}

}  // namespace parajoule::summary

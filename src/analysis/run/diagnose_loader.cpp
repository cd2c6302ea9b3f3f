// Why a program waits for its DataLoader, and which of its settings would help.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/run/checks.h"
#include "runs/terminal/numbers.h"

namespace parajoule::run {
namespace {

using base::Seconds;

struct MoreWorkers {
  double count;
  double hidden_share;  ///< of the wait; below 1 if the cores allow too few
};

/// Returns the workers for a starved loader, if there are cores for more.
std::optional<MoreWorkers> more_workers(const Training& training) {
  const Conditions& conditions = *training.conditions;
  const int workers = conditions.loader->workers;
  const double free_cores =
      std::floor(conditions.cores - (conditions.on_gpus ? 1 : conditions.threads));
  if (free_cores <= workers) return {};
  const Seconds waited = training.whole[Activity::data_wait].time;
  const Seconds steps = training.whole.sum(is_in_step).time;
  const Seconds loading = workers > 0 ? workers * steps : waited;
  const double needed = std::ceil(loading / std::max(steps - waited, steps / 100));
  const double count = std::clamp(needed + 1, workers + 1.0, free_cores);
  return MoreWorkers{count, std::min(1.0, (steps - loading / count) / waited)};
}

/// Sets the remedy and the saving for a loader whose batches come too slowly.
void explain_starving(const Run& run, Finding& finding) {
  constexpr Seconds handover{0.001};  // of a batch from a worker
  constexpr Seconds worker_start{0.1};
  constexpr Seconds shortest_metered_wait{0.5};
  const Training& training = *run.training;
  const Conditions::Loader& loader = *conditions_of(run).loader;
  const Seconds wait = training.whole[Activity::data_wait].time /
                       (double(training.ranks.size()) * std::max(1.0, loader.batches));
  // A worker would cost more than it hides.
  const bool is_quick = wait < handover || (loader.workers == 0 && loader.epochs > 0 &&
                                            wait * loader.batches < worker_start * loader.epochs);
  const auto workers = is_quick ? std::nullopt : more_workers(training);
  if (workers)
    finding.remedy =
        remedy_for(loader.is_persistent ? "too few persistent workers" : "too few workers", run,
                   fmt::to_string(workers->count));
  else if (wait < handover)
    finding.remedy = remedy_for("quick batches", run);
  else if (is_quick)
    finding.remedy = remedy_for("short epochs", run);
  else
    finding.remedy = remedy_for("loader without free cores", run);
  if (workers && workers->hidden_share < 1) {
    finding.saving = *finding.saving * workers->hidden_share;
    finding.evidence +=
        fmt::format("; the free cores can hide {} of that", percent_text(workers->hidden_share));
  }
  // Workers only move the loading to other cores.
  if (conditions_of(run).on_gpus ? wait < shortest_metered_wait : workers.has_value())
    finding.saving = at_idle_power(run, *finding.saving);
}

/// Blames the finding on workers that start again, if they are most of it, and returns whether.
/// `phases` are the one in which a rank waits for the workers, and the others' waiting for that.
bool blame_restarts(const Training& training, const Conditions::Restarts& restarts,
                    std::pair<Activity, Activity> phases, Finding& finding) {
  const Cost& own = training.whole[phases.first];
  const Cost cost = (own + training.whole[phases.second]) * restarts.share;
  if (restarts.count == 0 || 2 * cost.time <= finding.saving->time) return false;
  const std::size_t ranks = finding.ranks.empty() ? training.ranks.size() : finding.ranks.size();
  finding.evidence = fmt::format("the loader started its workers again {} time{}, which took {}",
                                 restarts.count, restarts.count == 1 ? "" : "s",
                                 terminal::spoken(own.time * restarts.share / double(ranks)));
  finding = costing(training, cost, finding);
  return true;
}

}  // namespace

void explain_data_wait(const Run& run, Finding& finding) {
  const auto& loader = conditions_of(run).loader;
  if (explain_own_loader(run, finding) || !loader) return;
  if (blame_restarts(*run.training, loader->restarts, {Activity::data_wait, Activity::wait_data},
                     finding)) {
    finding.title += " for restarting workers";
    finding.remedy =
        remedy_for(loader->is_persistent ? "restarting loader" : "restarting workers", run);
    return;
  }
  finding.evidence += fmt::format(", with num_workers={}", loader->workers);
  if (finding.ranks.empty()) explain_starving(run, finding);
}

bool explain_evaluation_by_restarts(const Run& run, Finding& finding) {
  if (!blame_restarts(*run.training, conditions_of(run).evaluation_restarts,
                      {Activity::evaluation, Activity::wait_evaluation}, finding))
    return false;
  finding.title += ", restarting workers";
  finding.remedy = remedy_for("restarting workers of an evaluation", run);
  return true;
}

}  // namespace parajoule::run

#include "analysis/show/report/simulated_run.h"

#include <set>

#include <fmt/format.h>

#include "analysis/show/report/run_point.h"
#include "analysis/show/report/words.h"

namespace parajoule::report {
namespace {

/// Each pass over the training set, to train or to evaluate, begins with the wait of the first.
run::Cost loader_starts_in(const run::Run& run) {
  if (!run.training) return {};
  constexpr run::Activity wait = run::Activity::data_wait;
  run::Cost first;
  for (const run::Rank& rank : run.training->ranks)
    first += rank.whole[wait] + rank.settled[wait] * -1;
  first.time /= double(run.training->ranks.size());
  return first * double(run.epochs * (run.training->setup.evaluated_training_share > 0 ? 2 : 1));
}

}  // namespace

SimulatedRun simulated_run(const run::Run& run, SimulatedRun::Settings settings) {
  const Point point = point_of(run);
  const run::Configuration& configuration = run.configuration;
  std::erase_if(settings,
                [](const auto& setting) { return run::describes_cluster(setting.first); });
  settings["ranks"] = fmt::to_string(run.simulation->ranks);
  if (const auto batch = configuration.global_batch_size)
    settings["global_batch_size"] = fmt::format("{:.0f}", *batch);
  else if (const auto local = configuration.local_batch_size)
    settings["local_batch_size"] = fmt::format("{:.0f}", *local);
  return {.id = run.header.id,
          .simulation = *run.simulation,
          .settings = std::move(settings),
          .case_name = run.sweep.case_name,
          .seed = configuration.seed.value_or(""),
          .standing = run.standing,
          .has_diverged = run.has_diverged,
          .is_resumed = configuration.continues.has_value(),
          .curve = point.evaluations.empty() ? std::vector<Evaluation>() : point.evaluations[0],
          .error_name = point.error_name,
          .target = point.target,
          .loader_starts = loader_starts_in(run)};
}

std::string basis_text(const std::vector<SimulatedRun>& runs) {
  const auto all = [&](std::string run::Simulation::* name) {
    std::set<std::string> names;
    for (const SimulatedRun& run : runs) names.insert(run.simulation.*name);
    names.erase("");
    return names.empty() ? "" : list_text({names.begin(), names.end()});
  };
  run::Simulation together{.machine = all(&run::Simulation::machine),
                           .model = all(&run::Simulation::model),
                           .stand_in = all(&run::Simulation::stand_in)};
  for (const SimulatedRun& run : runs) together.has_trained |= run.simulation.has_trained;
  return sentence(together.text());
}

}  // namespace parajoule::report

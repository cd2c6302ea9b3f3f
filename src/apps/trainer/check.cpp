#include <algorithm>

#include <fmt/format.h>

#include "apps/trainer/commands.h"
#include "apps/trainer/parts.h"
#include "runs/launch/surroundings.h"

namespace parajoule::trainer {

launch::LaunchFacts check(const RankOptions& options) {
  const experiment::Request& request = options.request;
  const experiment::Experiment experiment = read_experiment(request, vocabulary());
  const int on_a_node = launch::most_on_a_node(base::environment, experiment.ranks);
  experiment::check_ranks_on_node(experiment, on_a_node);
  // Ranks that mpirun places look at their own nodes.
  const bool here = !launch::needs_mpirun({.ranks = experiment.ranks, .ranks_on_node = on_a_node});
  train::DeviceChoice device;
  if (here) device = train::choose_device(experiment, train::this_machine(), on_a_node);
  train::MemoryPlan memory = make_parts(experiment);
  const int sharing = std::min(on_a_node, experiment.ranks_per_node.value_or(on_a_node));
  if (here) memory.require_fit(device, {sharing, on_a_node}, on_a_node);
  cli::named_meters(options.meters);
  make_folders(experiment);
  const launch::RunFolder folder =
      launch::choose_run_folder(experiment.checkpoints, identity_of(experiment), options.begin);
  launch::LaunchFacts facts{.ranks = experiment.ranks,
                            .threads = experiment.threads,
                            .ranks_on_node = on_a_node,
                            .node_cores = request.cores,
                            .folder = folder.path,
                            .shared_cores = servers_without_cores(experiment) > 0,
                            .elastic = experiment.elastic};
  const std::string threads = fmt::format("{}", experiment.threads);
  facts.environment = {{"OPENBLAS_NUM_THREADS", threads}, {"OMP_NUM_THREADS", threads}};
  if (const auto better = better_kernel_here()) {
    facts.environment.insert({better->variable, better->value});
    facts.remarks.push_back(better->reason);
  }
  if (std::string unused = rehearsals_alone(request); !unused.empty())
    facts.remarks.push_back(std::move(unused));
  if (!folder.remark.empty()) facts.remarks.push_back(folder.remark);
  facts.remarks.push_back(memory.text());
  return facts;
}

}  // namespace parajoule::trainer

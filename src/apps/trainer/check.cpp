#include <algorithm>
#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "apps/trainer/commands.h"
#include "apps/trainer/kept_files.h"
#include "apps/trainer/parts.h"
#include "apps/trainer/simulated_training.h"
#include "runs/launch/surroundings.h"
#include "training/nn/cuda_backend.h"

namespace parajoule::trainer {
namespace {

using LineState = launch::BackendFacts::Line::State;

launch::BackendFacts::Line gpus_line() {
  try {
    const auto gpus = train::usable_gpus();
    std::map<std::string, int> kinds;
    for (const auto& gpu : gpus) {
      if (++kinds[fmt::format("{} with {:.3g} GB", gpu.name, double(gpu.bytes) / 1e9)] > 1)
        continue;
      if (const std::string why = train::launch_failure(gpu); !why.empty())
        return {LineState::worth_knowing, why};
    }
    std::string text;
    for (const auto& [kind, count] : kinds) text += fmt::format("{} x {}, ", count, kind);
    return {LineState::ok, fmt::format("{}CUDA {}; each rank that trains needs one", text,
                                       comm::cuda::runtime_version())};
  } catch (const base::Error& error) {
    return {LineState::worth_knowing, error.what()};
  }
}

launch::BackendFacts::Line experiment_line(const experiment::Request& request) {
  try {
    const experiment::Experiment experiment =
        experiment_to_start(request, launch::Begin::resume_if_possible);
    const Start start = start_of(experiment, launch::Begin::resume_if_possible);
    if (!experiment.simulated_machine.empty())
      return {LineState::ok,
              SimulatedTraining(experiment, request, open_data_sets(experiment), start)
                  .remarks()
                  .back()};
    const int ranks = launch::most_on_a_node(base::environment, experiment.ranks);
    const train::DeviceChoice device =
        train::choose_device(experiment, train::this_machine(), ranks);
    if (const std::string why = device.gpu ? train::launch_failure(*device.gpu) : ""; !why.empty())
      return {experiment.device == "cuda" ? LineState::wrong : LineState::worth_knowing, why};
    train::MemoryPlan memory = make_parts(experiment, start);
    memory.require_fit(device, {ranks, ranks}, ranks);
    if (memory.exceeded_limit() != nullptr)
      return {LineState::worth_knowing,
              memory.text() + "; lower local_batch_size or evaluation_batch_size"};
    if (!device.remark.empty()) return {LineState::worth_knowing, device.remark};
    return {LineState::ok, memory.text()};
  } catch (const base::Error& error) {
    return {LineState::wrong, error.what()};
  }
}

/// Returns the line about memory.
std::string check_real_ranks(const experiment::Experiment& experiment, int on_a_node, Start start) {
  experiment::check_ranks_on_node(experiment, on_a_node);
  // Ranks that mpirun places look at their own nodes.
  const bool here = !launch::needs_mpirun({.ranks = experiment.ranks, .ranks_on_node = on_a_node});
  train::DeviceChoice device;
  if (here) device = train::choose_device(experiment, train::this_machine(), on_a_node);
  train::MemoryPlan memory = make_parts(experiment, start);
  const int sharing = std::min(on_a_node, experiment.ranks_per_node.value_or(on_a_node));
  if (here) memory.require_fit(device, {sharing, on_a_node}, on_a_node);
  return memory.text();
}

}  // namespace

launch::LaunchFacts check(const RankOptions& options) {
  const experiment::Request& request = options.request;
  const experiment::Experiment experiment = experiment_to_start(request, options.begin);
  // The one process of a simulated machine checks its data and memory itself.
  const bool simulated = !experiment.simulated_machine.empty();
  const int processes = simulated ? 1 : experiment.ranks;
  const int on_a_node = launch::most_on_a_node(base::environment, processes);
  if (simulated) refuse_hardware_options(options);
  const std::string memory =
      simulated ? "" : check_real_ranks(experiment, on_a_node, start_of(experiment, options.begin));
  cli::named_meters(options.meters);
  make_folders(experiment);
  const launch::RunFolder folder =
      launch::choose_run_folder(experiment.checkpoints, identity_of(experiment), options.begin);
  keep_small_files(experiment, folder.path);
  launch::LaunchFacts facts{.ranks = processes,
                            .threads = experiment.threads,
                            .ranks_on_node = on_a_node,
                            .node_cores = request.cores,
                            .folder = folder.path,
                            .shared_cores = servers_without_cores(experiment) > 0,
                            .elastic = experiment.elastic && !simulated};
  const std::string threads = fmt::format("{}", experiment.threads);
  facts.environment = {{"OPENBLAS_NUM_THREADS", threads}, {"OMP_NUM_THREADS", threads}};
  if (const auto better = better_kernel_here()) {
    facts.environment.insert({better->variable, better->value});
    facts.remarks.push_back(better->reason);
  }
  if (std::string unused = rehearsals_alone(request); !unused.empty())
    facts.remarks.push_back(std::move(unused));
  if (!folder.remark.empty()) facts.remarks.push_back(folder.remark);
  if (!simulated) facts.remarks.push_back(memory);
  return facts;
}

launch::BackendFacts with_gpus(launch::BackendFacts facts, const experiment::Request& request) {
  facts.cuda = nn::has_cuda();
  if (train::has_gpu(train::this_machine())) facts.gpus = gpus_line();
  if (!request.path.empty()) facts.experiment = experiment_line(request);
  return facts;
}

}  // namespace parajoule::trainer

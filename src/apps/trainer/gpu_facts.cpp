#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "apps/trainer/commands.h"
#include "apps/trainer/parts.h"
#include "runs/launch/surroundings.h"
#include "training/nn/cuda_backend.h"

namespace parajoule::trainer {
namespace {

using LineState = launch::BackendFacts::Line::State;

launch::BackendFacts::Line gpus_line() {
  try {
    const auto gpus = train::usable_gpus();
    std::map<std::string, int> kinds;
    for (const auto& gpu : gpus)
      ++kinds[fmt::format("{} with {:.3g} GB", gpu.name, double(gpu.bytes) / 1e9)];
    std::string text;
    for (const auto& [kind, count] : kinds) text += fmt::format("{} x {}, ", count, kind);
    return {LineState::ok,
            fmt::format("{}CUDA {}; each rank needs one", text, comm::cuda::runtime_version())};
  } catch (const base::Error& error) {
    return {LineState::worth_knowing, error.what()};
  }
}

launch::BackendFacts::Line experiment_line(const experiment::Request& request) {
  try {
    const experiment::Experiment experiment = read_experiment(request, vocabulary());
    const int ranks = launch::most_on_a_node(base::environment, experiment.ranks);
    const train::DeviceChoice device =
        train::choose_device(experiment, train::this_machine(), ranks);
    train::MemoryPlan memory = make_parts(experiment);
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

}  // namespace

launch::BackendFacts with_gpus(launch::BackendFacts facts, const experiment::Request& request) {
  facts.cuda = nn::has_cuda();
  if (train::has_gpu(train::this_machine())) facts.gpus = gpus_line();
  if (!request.path.empty()) facts.experiment = experiment_line(request);
  return facts;
}

}  // namespace parajoule::trainer

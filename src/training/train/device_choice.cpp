#include "training/train/device_choice.h"

#include <algorithm>

#include <fmt/format.h>

#include "parallel/comm/collectives/sums.h"
#include "parallel/methods/catalog.h"
#include "training/nn/cuda_backend.h"
#include "training/nn/libtorch.h"
#include "training/nn/precision.h"

namespace parajoule::train {
namespace {

std::string why_only_cpus(const experiment::Experiment& experiment) {
  if (experiment.elastic) return "ranks on GPUs cannot leave or join; set elastic = false";
  if (!experiment.allreduce.name.empty() && experiment.allreduce.name != comm::sums().front().name)
    return fmt::format(
        "NCCL has its own all-reduce algorithms; leave out allreduce = \"{}\", and "
        "choose one with NCCL_ALGO",
        experiment.allreduce.name);
  return {};
}

/// Servers stay on CPUs.
bool needs_gpu(const experiment::Experiment& experiment, int rank, const comm::Nodes& nodes) {
  const methods::Entry& method = methods::method(experiment.method.name);
  const base::Settings& settings = experiment.method.settings;
  return method.traits(settings).serving == methods::Serving::none ||
         method.role(rank, int(nodes.node.size()), nodes, settings).trains.has_value();
}

/// The GPUs of the first machine, if each has so many ranks.
int gpus_needed(const experiment::Experiment& experiment, int ranks) {
  comm::Nodes nodes;
  for (int rank = 0; rank < std::max(ranks, experiment.ranks); ++rank)
    nodes.node.push_back(rank / experiment.ranks_per_node.value_or(ranks));
  int needed = 0;
  for (int rank = 0; rank < ranks; ++rank) needed += int(needs_gpu(experiment, rank, nodes));
  return needed;
}

std::string too_few_gpus(std::ptrdiff_t ranks, std::ptrdiff_t gpus) {
  return fmt::format(
      "{0} ranks on this node need {0} GPUs, but {1} {2} visible; start at most {1} on each node "
      "(--ranks), not counting servers",
      ranks, gpus, gpus == 1 ? "is" : "are");
}

/// The GPU of one of `ranks` that see the same ones, or why it has none.
DeviceChoice local_choice(const experiment::Experiment& experiment, const Machine& machine,
                          std::ptrdiff_t index, std::ptrdiff_t ranks) {
  if (experiment.device == "auto" && !has_gpu(machine)) return {.remark = "it has no GPU"};
  if (std::string why = why_only_cpus(experiment); !why.empty()) return {.remark = std::move(why)};
  try {
    const auto gpus = usable_gpus();
    if (std::ssize(gpus) < ranks) return {.remark = too_few_gpus(ranks, std::ssize(gpus))};
    const comm::cuda::Description& gpu = gpus[std::size_t(index)];
    constexpr int ampere = 8;
    if (experiment.precision == "bfloat16" && gpu.generation < ampere)
      return {.remark = gpu.name + " has no bfloat16; use precision = \"float16\""};
    return {.gpu = gpu};
  } catch (const base::Error& error) {
    return {.remark = error.what()};
  }
}

DeviceChoice without_gpus(const experiment::Experiment& experiment, bool idle,
                          const std::string& why) {
  if (experiment.device == "cuda")
    throw base::Error(base::Fault::environment, "device = cuda: " + why);
  nn::precision(experiment.precision, base::Place::host);  // CPUs lack some formats of GPUs.
  if (!idle) return {};
  return {.remark = "training on CPUs while a GPU stands idle: " +
                    (experiment.device == "cpu" ? "set device = \"auto\" to use it" : why)};
}

/// The UUIDs of the GPUs that this process sees.
std::string visible_uuids(const Machine& machine) {
  std::string all;
  try {
    if (has_gpu(machine))
      for (const auto& gpu : usable_gpus()) all += gpu.uuid;
  } catch (const base::Error&) {
    return "";  // `local_choice` says why
  }
  return all;
}

}  // namespace

void check_device(const experiment::Experiment& experiment) {
  nn::precision(experiment.precision,
                experiment.device == "cpu" ? base::Place::host : base::Place::device);
  if (experiment.device != "cuda") return;
  if (const std::string why = why_only_cpus(experiment); !why.empty())
    throw base::Error(base::Fault::usage, "device = cuda: " + why);
}

bool has_gpu(const Machine& machine) {
  if (machine.gpus.cuda == "" || machine.gpus.cuda == "-1") return false;
  const auto is_nvidia = [](const std::string& file) { return file.starts_with("/dev/nvidia"); };
  return std::ranges::any_of(machine.gpu_files, is_nvidia) || comm::cuda::finds_gpu();
}

std::vector<comm::cuda::Description> usable_gpus() {
  nn::load_cuda();
  std::vector<comm::cuda::Description> gpus(static_cast<std::size_t>(comm::cuda::gpu_count()));
  for (std::size_t gpu = 0; gpu < gpus.size(); ++gpu) gpus[gpu] = comm::cuda::describe(int(gpu));
  return gpus;
}

std::string launch_failure(const comm::cuda::Description& gpu) {
  try {
    comm::cuda::use_gpu(gpu.index);
    at::ones(1, at::Device(at::kCUDA, c10::DeviceIndex(gpu.index)));
    return "";
  } catch (const c10::Error& error) {
    std::string line = error.msg().substr(0, error.msg().find('\n'));
    if (const std::string lead = "CUDA error: "; line.starts_with(lead)) line.erase(0, lead.size());
    return gpu.name + ": " + comm::cuda::failure(line).what();
  } catch (const base::Error& error) {
    return gpu.name + ": " + error.what();
  }
}

DeviceChoice choose_device(const experiment::Experiment& experiment, const Machine& machine,
                           int ranks) {
  check_device(experiment);
  DeviceChoice own;
  if (experiment.device != "cpu") {
    const int needed = gpus_needed(experiment, ranks);
    own = local_choice(experiment, machine, needed - 1, needed);
  }
  return own.gpu ? own : without_gpus(experiment, has_gpu(machine), own.remark);
}

/// Ranks that see the same GPUs take one each, in order. Slurm may show each rank only its own.
DeviceChoice choose_device(const experiment::Experiment& experiment, const Machine& machine,
                           comm::Communicator& world) {
  if (experiment.device == "cpu") return without_gpus(experiment, has_gpu(machine), "");
  check_device(experiment);
  if (const std::string why = why_only_cpus(experiment); !why.empty())
    return without_gpus(experiment, has_gpu(machine), why);
  const bool trains = needs_gpu(experiment, world.rank(), world.nodes());
  const auto seen = gathered(world, trains ? machine.boot_id + visible_uuids(machine) : "server");
  const auto here = seen.begin() + world.rank();
  DeviceChoice own{.serves_gpus = true};
  if (trains)
    own = local_choice(experiment, machine, std::count(seen.begin(), here, *here),
                       std::ranges::count(seen, *here));
  const auto taken = gathered(world, own.gpu ? machine.boot_id + own.gpu->uuid : "");
  if (own.gpu && std::ranges::count(taken, taken[std::size_t(world.rank())]) > 1)
    own.remark = fmt::format("two ranks would share {}; check CUDA_VISIBLE_DEVICES", own.gpu->uuid);
  if (own.gpu && own.remark.empty()) own.remark = launch_failure(*own.gpu);
  const auto problems = gathered(world, own.remark);
  const auto first = std::ranges::find_if_not(problems, &std::string::empty);
  if (first == problems.end()) return own;
  const auto rank = first - problems.begin();
  const bool all = std::ranges::count(problems, *first) == world.size();
  return without_gpus(experiment, world.maximum(double(has_gpu(machine))) > 0,
                      all ? *first : fmt::format("rank {}: {}", rank, *first));
}

}  // namespace parajoule::train

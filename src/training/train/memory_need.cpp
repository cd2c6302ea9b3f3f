#include "training/train/memory_need.h"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/error.h"
#include "parallel/optimize/catalog.h"
#include "runs/terminal/numbers.h"
#include "training/nn/profile.h"
#include "training/train/model_state.h"

namespace parajoule::train {
namespace {

std::string bytes_text(double bytes) {
  const terminal::Prefix prefix = terminal::prefix_of(bytes);
  return fmt::format("{} {}B", terminal::three_digits(bytes / prefix.factor), prefix.sign);
}

}  // namespace

MemoryPlan::MemoryPlan(experiment::Experiment experiment, nn::Net net,
                       const data::Dataset& training, std::int64_t validation_samples)
    : experiment_(std::move(experiment)),
      net_(std::move(net)),
      layout_(layout_for(experiment_, net_, training)),
      element_bytes_(double(base::bytes_of(
          nn::element_of(nn::precision(experiment_.precision, base::Place::device))))),
      chain_(why_no_chain(net_, training).empty()),
      batch_(std::min(experiment_.local_batch_size, training.size())),
      training_samples_(training.size()),
      validation_samples_(validation_samples) {
  holding_of(experiment_, net_, layout_, training, 0, experiment_.ranks);
}

methods::Holding MemoryPlan::holding(const experiment::Choice& method, int rank, int ranks) const {
  return methods::holding_of(methods::method(method.name), method.settings, layout_,
                             {rank, ranks, experiment_.global_batch_size});
}

MemoryNeed MemoryPlan::estimate(const experiment::Choice& method, int rank, int ranks,
                                methods::Footprint sample) const {
  const methods::Holding held = holding(method, rank, ranks);
  const methods::Entry& entry = methods::method(method.name);
  const base::Element element =
      nn::element_of(nn::precision(experiment_.precision, base::Place::device));
  return experiment::memory_need(
      {.gpu = on_gpu_,
       .elastic = experiment_.elastic,
       .bytes_per_weight = element_bytes_,
       .bytes_per_activation = experiment::bytes_per_activation(experiment_.precision, on_gpu_),
       .optimizer_elements =
           optimizer_elements(experiment_.optimizer, layout::layout_of(layout_, held.shard)),
       .sample = sample,
       .local_batch_size = batch_,
       .evaluation_batch_size = experiment_.evaluation_batch_size,
       .validation_samples = double(validation_samples_),
       .group_size = experiment_.group_size,
       .compression = compression_memory(entry, method.settings,
                                         {layout_, element, ranks, experiment_.group_size})},
      layout_, entry.traits(method.settings), held, {rank, ranks, experiment_.global_batch_size});
}

MemoryNeed MemoryPlan::certain(const experiment::Choice& method, int rank, int ranks) const {
  return estimate(method, rank, ranks, {}).certain();
}

MemoryNeed MemoryPlan::expected(const experiment::Choice& method, int rank, int ranks) {
  if (!sample_) sample_ = methods::footprint_of(nn::profile_of(net_));
  return estimate(method, rank, ranks, *sample_);
}

std::int64_t MemoryPlan::batch_of_pass() const {
  const methods::Holding held = holding(experiment_.method, 0, experiment_.ranks);
  if (held.stages.empty()) return (batch_ + held.microbatches - 1) / held.microbatches;
  int replicas = experiment_.ranks;
  for (const methods::Stage& stage : held.stages)
    replicas = std::min(replicas, stage.ranks.count());
  const std::int64_t passes = std::int64_t(held.microbatches) * replicas;
  return (std::min(experiment_.global_batch_size, training_samples_) + passes - 1) / passes;
}

nn::WorkspaceLimit MemoryPlan::workspace_limit(const std::vector<MemoryLimit>& limits, int rank) {
  return {.bytes = memory_left(limits, expected(experiment_.method, rank, experiment_.ranks)),
          .element = nn::element_of(nn::precision(experiment_.precision)),
          .threads = experiment_.threads,
          .evaluation_batch = std::min(experiment_.evaluation_batch_size, validation_samples_)};
}

/// The workspace takes only what is left, so it never decides whether a model fits.
double MemoryPlan::workspace(int rank) {
  if (on_gpu_ || experiment_.device == "cuda" || experiment_.convolutions == "libtorch" ||
      !nn::can_choose_convolutions(net_, nn::precision(experiment_.precision, base::Place::device)))
    return 0;
  const nn::WorkspaceLimit limit = workspace_limit(limits_, rank);
  const nn::Convolutions layers = nn::convolutions_of(net_, batch_of_pass());
  if (experiment_.convolutions == "measured") return nn::largest_workspace(layers, limit);
  return limit.needed(nn::fastest_convolutions(layers, limit));
}

/// One rank of each stage of a pipeline; none for other methods.
std::vector<int> MemoryPlan::distinct_ranks() const {
  std::set<int> ranks;
  const methods::Holding held = holding(experiment_.method, 0, experiment_.ranks);
  for (const methods::Stage& stage : held.stages) ranks.insert(stage.ranks[0]);
  return {ranks.begin(), ranks.end()};
}

int MemoryPlan::fullest_rank() {
  const auto total = [&](int rank) {
    return expected(experiment_.method, rank, experiment_.ranks).total();
  };
  int fullest = 0;
  for (const int rank : distinct_ranks())
    if (total(rank) >= total(fullest)) fullest = rank;
  return fullest;
}

const MemoryLimit* MemoryPlan::exceeded_limit() {
  const MemoryNeed need = expected(experiment_.method, fullest_rank(), experiment_.ranks);
  for (const MemoryLimit& limit : limits_)
    if (limit.counted(need) > limit.bytes) return &limit;
  return nullptr;
}

std::string MemoryPlan::text() {
  const int ranks = experiment_.ranks, fullest = fullest_rank();
  MemoryNeed need = expected(experiment_.method, fullest, ranks);
  need.workspace = workspace(fullest);
  const std::string who =
      distinct_ranks().empty() ? "each rank" : fmt::format("the fullest rank, {},", fullest);
  const char* const transient = need.temporaries > std::max(need.activations, need.evaluation)
                                    ? "the compression's temporaries"
                                    : "activations";
  std::vector<std::string> parts;
  for (const auto& [name, bytes] : {std::pair{"weights and gradients", need.weights},
                                    {"optimizer", need.optimizer},
                                    {"method", need.of_method()},
                                    {"rescue copy", need.rescue},
                                    {transient, need.transient()},
                                    {"workspace", need.workspace}})
    if (bytes > 0) parts.push_back(fmt::format("{} {}", name, bytes_text(bytes)));
  std::string line =
      fmt::format("{} needs about {} of {}memory beside program and data ({})", who,
                  bytes_text(need.total()), on_gpu_ ? "GPU " : "", fmt::join(parts, ", "));
  if (const double order = (experiment_.data_fraction < 1 ? 16 : 8) * double(training_samples_);
      order >= 1e6)
    line += fmt::format(", and {} of main memory for the order of samples", bytes_text(order));
  const experiment::Choice& method = experiment_.method;
  const methods::Holding held = holding(method, 0, ranks);
  if (const auto cuts = held.cuts(); !cuts.empty())
    line += fmt::format("; {}.cuts = {} of {} blocks", method.name, cuts, layout_.blocks.size());
  if (held.split() && method.settings.entries().contains("groups"))
    line += fmt::format("; {}.groups = {}", method.name, ranks / held.model_parallel);
  if (const MemoryLimit* limit = exceeded_limit())
    return fmt::format("{}; that may not fit, because {} leaves it {}", line, limit->name,
                       bytes_text(limit->bytes));
  return line;
}

void MemoryPlan::require_fit(const DeviceChoice& device, Neighbours neighbours, int ranks_on_node) {
  on_gpu_ = device.gpu.has_value();
  if (device.gpu)
    return require_fit({{"the GPU", MemoryLimit::Covers::all, double(device.gpu->bytes)}},
                       ranks_on_node);
  // `auto` may have come to CPUs, which may lack the precision.
  if (!device.serves_gpus) nn::precision(experiment_.precision);
  require_fit(memory_limits(neighbours), ranks_on_node);
}

void MemoryPlan::require_fit(const std::vector<MemoryLimit>& limits, int ranks_on_node) {
  limits_ = limits;
  // The last rank has the smallest shard.
  MemoryNeed least = certain(experiment_.method, experiment_.ranks - 1, experiment_.ranks);
  for (const int rank : distinct_ranks())
    least = std::ranges::min(least, certain(experiment_.method, rank, experiment_.ranks), {},
                             &MemoryNeed::total);
  for (const MemoryLimit& limit : limits) {
    if (limit.counted(least) <= limit.bytes) continue;
    throw base::Error(
        base::Fault::environment,
        fmt::format("the model does not fit: with method = {}, each rank needs at least {}, but {} "
                    "leaves it {}; {}",
                    experiment_.method.name, bytes_text(limit.counted(least)), limit.name,
                    bytes_text(limit.bytes), remedy(limits, ranks_on_node)));
  }
}

/// Ranks take their passes one after the other, unless they split the model. The estimate decides
/// here, because a process that takes all memory of a node harms the others on it.
std::string MemoryPlan::require_fit_together(const std::vector<MemoryLimit>& limits) {
  const experiment::Choice& method = experiment_.method;
  const int ranks = experiment_.ranks;
  const MemoryNeed need = expected(method, fullest_rank(), ranks);
  const nn::Input& input = net_.input();
  const double sample = double(input.channels * input.height * input.width) * (4 + element_bytes_);
  constexpr double stack_and_objects = 300e3, about_each_rank = 150;
  const double passes = std::max(need.activations, need.evaluation);
  const double of_rank = need.weights + need.of_method() + need.optimizer +
                         (methods::method(method.name).splits() ? passes : 0) +
                         8 * double(training_samples_) + sample * double(batch_) +
                         stack_and_objects + about_each_rank * ranks;
  const double shared = passes + sample * double(std::min(ranks * experiment_.evaluation_batch_size,
                                                          validation_samples_));
  const double total = ranks * of_rank + shared;
  for (const MemoryLimit& limit : limits) {
    const double room = std::max(0.0, limit.bytes - limit.program);
    if (total <= room) continue;
    const int fitting = int((room - shared) / of_rank);
    throw base::Error(
        base::Fault::environment,
        fmt::format(
            "ranks = {}: does not fit: simulated ranks share one process, and need about {}, but "
            "{} leaves it {}; {}let a smaller model stand in for this one with --profile",
            ranks, bytes_text(total), limit.name, bytes_text(room),
            fitting > 0 ? fmt::format("use at most {} ranks, or ", fitting) : ""));
  }
  return fmt::format(
      "all ranks run in one process, and need about {} of memory beside program and data",
      bytes_text(total));
}

/// More ranks come on more nodes like this one, up to a quarter more with each try.
std::string MemoryPlan::remedy(const std::vector<MemoryLimit>& limits, int ranks_on_node) {
  constexpr int most_ranks = 1024;
  const auto fits = [&](const MemoryNeed& need) {
    return std::ranges::all_of(limits, [&](const MemoryLimit& limit) {
      return limit.program + limit.counted(need) <= limit.bytes;
    });
  };
  const bool layerwise = optimize::optimizer(experiment_.optimizer.name).layerwise;
  for (int ranks = experiment_.ranks; chain_ && ranks <= most_ranks;
       ranks += ranks_on_node * std::max(1, ranks / ranks_on_node / 4))
    for (const methods::Entry& entry : methods::methods()) {
      if (!entry.splits() || entry.traits(entry.defaults()).stages) continue;
      const experiment::Choice method{.name = std::string(entry.name),
                                      .settings = entry.defaults()};
      if (!fits(certain(method, 0, ranks)) || !fits(expected(method, 0, ranks))) continue;
      return fmt::format(
          "method = {}{} would fit with ranks = {}{}{}{}", entry.name,
          entry.name == experiment_.method.name ? " with its default options" : "", ranks,
          ranks > ranks_on_node ? fmt::format(", {} on each node", ranks_on_node) : "",
          experiment_.global_batch_size % ranks != 0 ? ", and a global_batch_size that they divide"
                                                     : "",
          layerwise ? ", and needs another optimizer" : "");
    }
  return "give each rank more memory, or use a smaller model";
}

}  // namespace parajoule::train

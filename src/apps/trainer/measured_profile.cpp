#include <algorithm>
#include <iostream>

#include <fmt/format.h>

#include "analysis/simulate/profile_file.h"
#include "apps/trainer/as_rank.h"
#include "apps/trainer/commands.h"
#include "apps/trainer/shown.h"
#include "base/environment.h"
#include "base/error.h"
#include "metering/meter/machine.h"
#include "metering/regions/metering.h"
#include "runs/launch/process.h"
#include "runs/launch/surroundings.h"
#include "runs/terminal/numbers.h"
#include "training/nn/backend.h"
#include "training/nn/convolution_choice.h"
#include "training/train/memory_limits.h"
#include "training/train/pass_times.h"

namespace parajoule::trainer {
namespace {

/// `ranks` share the cores of this process.
int timing_threads(const TimingWords& words, int ranks) {
  const int cores = meter::usable_cores();
  const int threads = words.threads.value_or(std::max(1, cores / ranks));
  if (ranks * threads <= cores) return threads;
  throw base::Error(base::Fault::usage,
                    fmt::format("--measure needs a core for each thread (ranks: {}, threads of "
                                "each: {}, cores: {}); lower --ranks or --threads",
                                ranks, threads, cores));
}

/// Returns the bytes that are left.
double require_timing_memory(const CountedModel& model, const TimingWords& words, int ranks) {
  const auto element = double(base::bytes_of(nn::element_of(nn::precision(words.precision))));
  const layout::LayerProfile total = model.profile.total();
  const nn::Input& input = model.net.input();
  const double sample = double(input.channels * input.height * input.width) +
                        double(total.activation_bytes) / sizeof(float);
  // Weights and activations both have gradients.
  const train::MemoryNeed need{.weights = 2 * element * double(total.parameters),
                               .activations = 2 * element * sample * double(words.batch_size)};
  const auto limits = train::memory_limits({ranks, ranks});
  for (const train::MemoryLimit& limit : limits)
    if (limit.counted(need) > limit.bytes)
      throw base::Error(
          base::Fault::environment,
          fmt::format("--batch-size {}: each rank needs about {}, but {} leaves it {}; measure a "
                      "smaller batch or model, or count the operations with --profile",
                      words.batch_size, terminal::amount(limit.counted(need), "B"), limit.name,
                      terminal::amount(limit.bytes, "B")));
  return train::memory_left(limits, need);
}

layout::Profile timed_profile(comm::Communicator& world, CountedModel& model, nn::Output output,
                              const TimingWords& words) {
  double left = 0;
  const int ranks = world.size() / world.nodes().count();
  together(world, [&] { left = require_timing_memory(model, words, ranks); });
  const nn::Precision precision = nn::precision(words.precision);
  layout::Profile profile = model.profile;
  for (layout::LayerProfile& layer : profile.layers) {
    if (precision == nn::Precision::float64)
      layer.activation_bytes *= 2;
    else if (precision != nn::Precision::float32)
      layer.activation_bytes /= 2;
  }
  std::vector<std::int64_t> sizes;
  for (std::int64_t size = 1; size < words.batch_size; size *= 2) sizes.push_back(size);
  sizes.push_back(words.batch_size);
  profile.measured =
      layout::Measurement{meter::machine({}).processor, "cpu", words.precision, sizes};
  const nn::WorkspaceLimit limit{.bytes = world.minimum(left),
                                 .element = nn::element_of(precision),
                                 .threads = nn::backend().threads};
  train::PassTimer timer(world, model.net, {output, model.outputs, precision, regions::now});
  for (const std::int64_t size : sizes) {
    if (world.rank() == 0)
      std::cerr << fmt::format("parajoule: measuring batch size {} of {}\n", size, sizes.back());
    if (nn::can_choose_convolutions(model.net, precision))
      nn::use_convolutions(model.net,
                           nn::fastest_convolutions(nn::convolutions_of(model.net, size), limit));
    train::append_times(profile, timer.measure(size));
  }
  return profile;
}

void time_as_rank(comm::Communicator& world, const ProfileWords& wanted, const TimingWords& words) {
  const int sharing = ranks_on_own_cores(world), ranks = world.size() / world.nodes().count();
  std::optional<CountedModel> model;
  together(world, [&] {
    if (words.ranks.value_or(ranks) != ranks)
      throw base::Error(base::Fault::usage,
                        fmt::format("--ranks {}: the ranks were started already, {} on each node; "
                                    "leave --ranks out",
                                    *words.ranks, ranks));
    nn::use_threads(timing_threads(words, sharing));
    nn::keep_memory();
    model.emplace(counted_model(wanted));
  });
  const layout::Profile profile =
      timed_profile(world, model.value(), nn::model(wanted.name).usual.output, words);
  const nn::Backend backend = nn::backend();
  const std::string source = fmt::format(
      "measured by parajoule models {} --measure --ranks {} --threads {}: {}, {}, libtorch {}",
      wanted.name, ranks, backend.threads, model->description, words.precision, backend.torch);
  if (world.rank() == 0) std::cout << simulate::written(profile, wanted.name, source);
}

}  // namespace

void print_measured_profile(const ProfileWords& model, const TimingWords& words) {
  if (const int ranks = words.ranks.value_or(1);
      ranks > 1 && !launch::place_in(base::environment)) {
    const std::string threads = std::to_string(timing_threads(words, ranks));
    const launch::LaunchFacts facts{
        .ranks = ranks,
        .ranks_on_node = ranks,
        .node_cores = meter::usable_cores(),
        .environment = {{"OPENBLAS_NUM_THREADS", threads}, {"OMP_NUM_THREADS", threads}}};
    launch::become(launch::starter(facts, words.again));
  }
  as_rank({}, [&](comm::Communicator& world) { time_as_rank(world, model, words); });
}

}  // namespace parajoule::trainer

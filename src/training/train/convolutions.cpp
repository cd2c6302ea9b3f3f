#include "training/train/convolutions.h"

#include <algorithm>
#include <optional>
#include <sstream>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/error.h"
#include "base/text.h"
#include "runs/terminal/numbers.h"
#include "training/train/memory_need.h"

namespace parajoule::train {
namespace {

struct ChosenConvolutions {
  std::string_view key;  ///< how they were chosen
  nn::Convolutions layers;
};

MemoryPlan memory_plan_of(const Job& job) {
  experiment::Experiment started = job.experiment;
  const std::int64_t trainers = std::ssize(job.trainers);
  started.ranks = job.group.size();
  started.local_batch_size = (started.global_batch_size + trainers - 1) / trainers;
  return {std::move(started), job.model.net, *job.training, job.validation->size()};
}

/// Collective. Servers take part without computing, because they may share the others' cores.
/// Nothing is returned if a rank is asked to stop.
std::optional<nn::Convolutions> measured_convolutions(Training& run, const nn::Convolutions& layers,
                                                      const nn::WorkspaceLimit& limit) {
  if (run.control.rank() == 0) run.reporter.note("timing the algorithms of each convolution");
  bool stopped = false;
  const auto time = [&](const nn::ConvolutionAlgorithm& algorithm,
                        const nn::ConvolutionShape& shape) {
    stopped = stopped || run.any_rank_is_asked_to_stop();
    if (stopped) return 0.0;
    std::function<void()> pass = [] {};
    if (run.job.part.trains) pass = nn::trial_convolution(algorithm, shape, run.job.model.element);
    return agreed_time(run.control, pass).count();
  };
  nn::Convolutions fastest = nn::fastest_convolutions(layers, limit, time);
  if (stopped) return {};
  return fastest;
}

/// Collective. `key` is `estimated` or `measured`. A stop during the timing makes it `estimated`,
/// so that the next start times again.
ChosenConvolutions agreed_convolutions(Training& run, const std::vector<MemoryLimit>& limits,
                                       std::string_view key) {
  MemoryPlan plan = memory_plan_of(run.job);
  nn::WorkspaceLimit limit = plan.workspace_limit(limits, run.control.rank());
  limit.bytes = run.control.minimum(limit.bytes);
  limit.threads = int(run.control.maximum(double(limit.threads)));
  const auto warn = [&](std::string_view what) {
    if (run.control.rank() != 0) return;
    run.recorder.note(store::Severity::warning,
                      fmt::format("about {} of memory is left for convolutions, {}",
                                  terminal::amount(limit.bytes, "B"), what));
  };
  nn::Convolutions layers = nn::convolutions_of(run.job.model.net, plan.batch_of_pass());
  if (run.job.model.convolutions.holds("key")) {
    layers = restored_convolutions(layers, run.job.model.convolutions);
    if (limit.needed(layers) > limit.bytes)
      warn("less than this run's algorithms need; if it runs out, set convolutions = \"libtorch\"");
    return {key, layers};
  }
  nn::WorkspaceLimit unlimited = limit;
  unlimited.bytes = nn::WorkspaceLimit().bytes;
  if (limit.needed(nn::fastest_convolutions(layers, unlimited)) > limit.bytes)
    warn("so some use slower algorithms; lower local_batch_size or evaluation_batch_size");
  if (key == "measured") {
    if (const auto measured = measured_convolutions(run, layers, limit)) return {key, *measured};
    if (run.control.rank() == 0)
      run.recorder.note(
          store::Severity::note,
          "the timing was interrupted; convolutions are estimated until the next start");
  }
  return {"estimated", nn::fastest_convolutions(layers, limit)};
}

void keep_convolutions(Training& run, std::string_view key, const nn::Convolutions& layers) {
  std::vector<std::string> algorithms, by_layer;
  for (const nn::ConvolutionLayer& layer : layers) {
    algorithms.emplace_back(layer.algorithm->name);
    by_layer.push_back(layer.name + "=" + algorithms.back());
  }
  base::Archive stored;
  stored.put("key", key);
  stored.put("algorithms", std::string_view(fmt::format("{}", fmt::join(algorithms, " "))));
  run.job.model.convolutions = std::move(stored);
  run.recorder.found("convolutions_used", fmt::format("{}", fmt::join(by_layer, " ")));
}

}  // namespace

void choose_convolutions(Training& run, const std::vector<MemoryLimit>& limits) {
  Job& job = run.job;
  if (!nn::has_convolutions(job.model.net)) return job.model.convolutions.entries().clear();
  const auto note = [&](std::string_view text) {
    if (run.control.rank() == 0) run.recorder.note(store::Severity::note, text);
  };
  const bool possible = job.device->place_of_passes() == base::Place::host &&
                        nn::can_choose_convolutions(job.model.net, job.model.precision);
  const std::string key = possible ? run.experiment.convolutions : "libtorch";
  if (!possible && run.experiment.convolutions == "measured")
    note(
        "convolutions = measured needs CPUs, float32 or float64, and channels_last; libtorch "
        "computes all convolutions");
  if (job.model.convolutions.holds("key") && job.model.convolutions.text("key") != key) {
    if (job.model.convolutions.holds("algorithms") || key != "libtorch")
      note(fmt::format("convolutions are chosen anew ({}), which may change the rounding", key));
    job.model.convolutions = {};
  }
  const auto [chosen_by, layers] =
      key == "libtorch" ? ChosenConvolutions{key, nn::convolutions_of(job.model.net, 1)}
                        : agreed_convolutions(run, limits, key);
  job.model.use_convolutions(layers);
  keep_convolutions(run, chosen_by, layers);
}

// The ranks meet after each pass, so none waits longer than it would in a step.
base::Seconds agreed_time(comm::Communicator& group, const std::function<void()>& pass,
                          const std::function<base::Seconds()>& clock) {
  pass();
  base::Seconds best = base::Seconds::max();
  for (int trial = 0; trial < 3; ++trial) {
    group.barrier();
    const base::Seconds start = clock();
    pass();
    best = std::min(best, clock() - start);
  }
  return base::Seconds(group.maximum(best.count()));
}

nn::Convolutions restored_convolutions(nn::Convolutions layers, const base::Archive& stored) {
  if (!stored.holds("algorithms")) return layers;
  const auto known = nn::convolution_algorithms();
  std::istringstream names(stored.text("algorithms"));
  std::string name;
  for (nn::ConvolutionLayer& layer : layers) {
    if (!(names >> name)) break;
    const auto found = std::ranges::find(known, name, &nn::ConvolutionAlgorithm::name);
    if (found == known.end() || !found->applies(layer.shape))
      throw base::Error(base::Fault::input,
                        fmt::format("the checkpoint computes {} with the algorithm '{}', which "
                                    "this version cannot do; set convolutions = \"libtorch\"",
                                    layer.name, base::shown(name)));
    layer.algorithm = &*found;
  }
  if (!names || names >> name)
    throw base::Error(base::Fault::input,
                      fmt::format("the checkpoint does not list one algorithm for each of the {} "
                                  "convolutions; set convolutions = \"libtorch\"",
                                  layers.size()));
  return layers;
}

}  // namespace parajoule::train

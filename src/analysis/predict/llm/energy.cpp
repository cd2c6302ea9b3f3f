#include "analysis/predict/llm/energy.h"

#include <algorithm>
#include <cmath>

namespace parajoule::llm {
namespace {

/// These half widths of intervals of logarithms are assumed: for the machine's watts, for a
/// record's in the same run, and for a record's in another layout.
constexpr double assumed_power_error = 0.2, recorded_power_error = 0.06,
                 transferred_power_error = 0.12;

/// Slower kernels are assumed to explain a step up to the usual upper end of its interval.
constexpr double most_kernel_slowdown = 1.25;

Estimate gpu_power(const Prediction& prediction, const Question& question) {
  const double busy = gpu_watts(prediction.step, question.cluster, 0);
  if (!question.measured || busy == 0) return {busy, std::exp(assumed_power_error)};
  const Measurement& measured = *question.measured;
  const double watts = gpu_watts(prediction.step, question.cluster, unexplained_share(measured));
  // The unexplained time may also be work, so it widens the interval.
  if (!measured.gpu_watts)
    return {watts, std::exp(std::hypot(assumed_power_error, std::log(busy / watts) / 2))};
  const bool repeats = measured.layout == prediction.layout &&
                       measured.training == question.training && !measured.other_limit;
  if (repeats) return {*measured.gpu_watts, std::exp(recorded_power_error)};
  double scaled = watts * *measured.gpu_watts / measured.predicted_gpu_watts;
  if (const auto limit = question.cluster.machine().device.limit)
    scaled = std::min(
        scaled, measured.other_limit ? limit->value : std::max(limit->value, *measured.gpu_watts));
  return {scaled, std::exp(transferred_power_error)};
}

}  // namespace

double unexplained_share(const Measurement& measured) {
  return std::max(0.0, 1 - most_kernel_slowdown / measured.factor());
}

double gpu_watts(const Step& step, const Cluster& cluster, double unexplained) {
  const virtual_time::Device& device = cluster.machine().device;
  const Work& passes = step.passes;
  const double computing = passes.products + passes.attention,
               memory_bound = passes.memory_bound + step.update;
  // A GPU that waits for other ranks or for the host runs NCCL's kernels or copies.
  const double waiting = step.seconds - computing - memory_bound - passes.launches;
  const double joules =
      device.compute.value * computing +
      cluster.kernels().memory_bound_watts.value_or(device.compute.value) * memory_bound +
      device.communicate.value * waiting + device.idle.value * passes.launches;
  return std::lerp(joules / step.seconds, device.communicate.value, unexplained);
}

void add_energy(Prediction& prediction, const Question& question) {
  const auto nodes = double(question.cluster.nodes());
  prediction.gpu_watts = gpu_power(prediction, question);
  const Estimate gpus = double(question.training.ranks) * prediction.gpu_watts;
  const Estimate hosts{nodes * question.cluster.machine().host.value_or(base::Watts{0}).value,
                       std::exp(assumed_power_error)};
  const double watts = gpus.value + hosts.value;
  const Estimate both{watts, watts > 0 ? (gpus.high() + hosts.high()) / watts : 1};
  const auto joules_at = [&](const Estimate& power) -> Estimate {
    return {power.value * prediction.seconds.value,
            std::exp(std::hypot(std::log(power.factor), std::log(prediction.seconds.factor)))};
  };
  prediction.gpu_joules = joules_at(gpus);
  prediction.host_joules = joules_at(hosts);
  prediction.joules = joules_at(both);
  prediction.node_watts = 1 / nodes * both;
}

}  // namespace parajoule::llm

#include "analysis/simulate/peak_memory.h"

#include <algorithm>

namespace parajoule::simulate {
namespace {

double frozen_bytes(const Plan& plan, const methods::Holding& held, int rank) {
  double bytes = 0;
  auto stage = held.stages.begin();
  for (const LayerTime& layer : plan.layers) {
    if (!held.stages.empty() &&
        layer.range.end > plan.layout.blocks[stage->blocks.end - 1].range.end)
      ++stage;
    if (held.stages.empty() || stage->ranks.contains(rank)) bytes += layer.frozen_bytes;
  }
  return bytes;
}

}  // namespace

Overheads overheads_of(const layout::Profile& profile, const Machine& machine,
                       const std::string& precision, std::int64_t evaluation_batch_size) {
  constexpr double margin = 4.0 / 3;  // by which estimates of activations are often off
  return {.program_bytes = machine.device_kind == "gpu" ? 1e9 : 300e6,
          .sample = methods::footprint_of(profile),
          .bytes_per_activation = margin * sizeof(float) * activation_scale(profile, precision),
          .evaluation_batch_size = evaluation_batch_size,
          .temporary_vectors = profile.pytorch ? 1.0 : 0.0};
}

double PeakMemory::total() const { return fixed + std::max(training, evaluation); }

double PeakMemory::headroom(double memory) const {
  return fixed + evaluation > memory ? 0 : (memory - fixed) / std::max(training, 1.0);
}

PeakMemory peak_memory(const Plan& plan, const methods::Holding& held,
                       const methods::Traits& traits, const methods::Placement& at,
                       double vector_bytes) {
  const Overheads& more = plan.overheads;
  const auto element = double(base::bytes_of(plan.element)),
             evaluated = double(more.evaluation_batch_size);
  // Replicas that differ also keep the weights to evaluate, and a rescue copy.
  const double vectors =
      plan.state_vectors + more.temporary_vectors + (traits.one_model ? 0 : 2 + plan.state_vectors);
  return {.fixed = more.program_bytes + vector_bytes + frozen_bytes(plan, held, at.rank) +
                   element * (vectors * double(held.shard.count()) +
                              gathered_activations(held, plan.layout, 0,
                                                   held.model_parallel * evaluated)),
          .training = more.bytes_per_activation *
                          training_activations(held, at, plan.local_batch_size, more.sample) +
                      element * gathered_activations(held, plan.layout, plan.local_batch_size, 0),
          .evaluation = more.bytes_per_activation * evaluated * more.sample.working};
}

}  // namespace parajoule::simulate

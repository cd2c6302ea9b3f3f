#include "parallel/methods/activation_memory.h"

#include <algorithm>
#include <cmath>

namespace parajoule::methods {

Footprint footprint_of(const layout::Profile& profile) {
  Footprint sample;
  for (const layout::LayerProfile& layer : profile.layers) {
    double output = 1;
    for (const std::int64_t size : layer.shape) output *= double(size);
    // PyTorch's profiles have counted the output itself, so only two gradients are missing.
    sample.working = std::max(sample.working, (profile.pytorch ? 2 : 3) * output);
    if (layer.has_backward) sample.kept += double(layer.activation_bytes) / sizeof(float);
  }
  return sample;
}

double training_activations(const Holding& held, const Placement& at, std::int64_t local_batch_size,
                            Footprint sample) {
  for (const Stage& stage : held.stages)
    if (stage.ranks.contains(at.rank))
      return held.activations + sample.working * std::ceil(double(at.global_batch_size) /
                                                           held.microbatches / stage.ranks.count());
  return std::ceil(double(local_batch_size) / held.microbatches) *
         (held.kept_per_sample.value_or(sample.kept) + sample.working);
}

double gathered_activations(const Holding& held, const layout::Layout& model,
                            std::int64_t local_batch_size, double evaluated_by_group) {
  if (held.model_parallel == 1) return 0;
  double outputs = 0;
  for (const layout::Block& block : model.blocks) outputs += double(block.outputs);
  return outputs * (3 * double(held.model_parallel * local_batch_size) + 2 * evaluated_by_group);
}

}  // namespace parajoule::methods

#include "parallel/layout/profile.h"

#include "parallel/layout/layout.h"

namespace parajoule::layout {

void add_costs(const Profile& profile, Layout& model) {
  if (model.blocks.empty()) return;
  auto block = model.blocks.begin();
  std::size_t end = 0;
  for (const LayerProfile& layer : profile.layers) {
    end += std::size_t(layer.weights());
    if (end > block->weights_so_far() && block + 1 != model.blocks.end()) ++block;
    block->flops += double(layer.forward_flops) + double(layer.backward_flops);
    if (layer.has_backward) block->kept += double(layer.activation_bytes) / sizeof(float);
    block->shape = layer.block_output.empty() ? layer.shape : layer.block_output;
    if (block->shape.empty()) block->shape = {layer.activation_bytes / std::int64_t(sizeof(float))};
  }
}

}  // namespace parajoule::layout

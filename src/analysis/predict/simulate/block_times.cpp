#include "analysis/predict/simulate/block_times.h"

#include <algorithm>

namespace parajoule::simulate {

BatchTime interpolated(const std::vector<BatchTime>& measured, double samples) {
  const auto above = std::ranges::lower_bound(measured, samples, {}, &BatchTime::samples);
  const BatchTime high = above == measured.end() ? measured.back() : *above;
  const BatchTime low =
      above == measured.end() || above == measured.begin() ? BatchTime() : above[-1];
  const double part = (samples - low.samples) / (high.samples - low.samples);
  return {samples, low.forward + part * (high.forward - low.forward),
          low.backward + part * (high.backward - low.backward)};
}

std::vector<LayerTime> block_times(const Plan& plan) {
  std::vector<LayerTime> blocks;
  for (const layout::Block& block : plan.layout.blocks) blocks.push_back({.range = block.range});
  if (blocks.empty()) return blocks;
  std::size_t index = 0, frozen = 0;
  for (const LayerTime& layer : plan.layers) {
    frozen += layer.frozen;
    if (layer.range.end + frozen > plan.layout.blocks[index].weights_so_far()) ++index;
    LayerTime* const block = &blocks[index];
    block->forward += layer.forward;
    block->backward += layer.backward;
    block->frozen_bytes += layer.frozen_bytes;
    block->measured.resize(layer.measured.size());
    for (auto sum = block->measured.begin(); const BatchTime& time : layer.measured) {
      *sum = {time.samples, sum->forward + time.forward, sum->backward + time.backward};
      ++sum;
    }
  }
  return blocks;
}

BatchTime time_for(const Plan& plan, const LayerTime& block, double samples, bool microbatch) {
  if (!block.measured.empty()) return interpolated(block.measured, samples);
  // However small a microbatch is, a matrix product packs the weights: it reads, writes and reads
  // them.
  const double moves = microbatch ? 3 : 0;
  const base::Seconds moving(moves * double(block.range.size() * base::bytes_of(plan.element)) /
                             plan.memory_bytes_per_second);
  const auto scaled = [&](base::Seconds pass) {
    const base::Seconds fixed = std::min(moving, pass);
    return fixed + samples / double(plan.local_batch_size) * (pass - fixed);
  };
  return {samples, scaled(block.forward), scaled(block.backward)};
}

}  // namespace parajoule::simulate

#include "analysis/simulate/plan.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/simulate/block_times.h"
#include "base/error.h"
#include "base/seed.h"

namespace parajoule::simulate {
namespace {

double rate_of(const Machine& machine, const std::string& precision) {
  const auto rate = machine.flops_per_second.find(precision);
  if (rate != machine.flops_per_second.end()) return rate->second;
  std::vector<std::string> known;
  for (const auto& [name, flops] : machine.flops_per_second) known.push_back(name);
  throw base::Error(base::Fault::input,
                    fmt::format("precision = {}: the machine {} has no flops_per_second for it, "
                                "only for {}",
                                precision, machine.name, fmt::join(known, ", ")));
}

LayerTime counted_time(const layout::LayerProfile& layer, double samples, double rate,
                       double bandwidth) {
  const double output = samples * double(layer.activation_bytes) / bandwidth;
  const double parameters = double(layer.parameters) * sizeof(float) / bandwidth;
  const auto flops = [&](std::int64_t count) { return samples * double(count) / rate; };
  return {base::Seconds(std::max(flops(layer.forward_flops), 2 * output + parameters)),
          base::Seconds(std::max(flops(layer.backward_flops), 4 * output + parameters))};
}

LayerTime measured_time(const layout::LayerProfile& layer, double samples,
                        const std::vector<std::int64_t>& sizes) {
  std::vector<BatchTime> measured;
  for (std::size_t i = 0; i < sizes.size(); ++i)
    measured.push_back({double(sizes[i]), base::Seconds(layer.forward_seconds[i]),
                        base::Seconds(layer.backward_seconds[i])});
  const BatchTime time = interpolated(measured, samples);
  return {time.forward, time.backward, {}, measured};
}

base::Seconds total(const std::vector<LayerTime>& layers) {
  base::Seconds sum{0};
  for (const LayerTime& layer : layers) sum += layer.forward + layer.backward;
  return sum;
}

}  // namespace

double Slow::of(int of_rank, std::int64_t step) const {
  double slower = rank == of_rank ? factor : 1;
  if (random) {
    base::Stream stream{random->seed, std::uint64_t(of_rank), std::uint64_t(step)};
    if (stream.uniform() < random->probability) slower *= random->factor;
  }
  return slower;
}

methods::Progress Plan::progress(std::int64_t step) const {
  return {.step = step,
          .samples = local_batch_size,
          .samples_of_all = global_batch_size.value_or(local_batch_size * ranks_that_train),
          .batch = local_batch_size,
          .learning_rate = learning_rate,
          .epochs = 1,
          .seed = seed};
}

base::Seconds Plan::pass() const { return total(layers); }

base::Seconds Plan::update(std::size_t bytes) const {
  // Reads weights, gradients and state, writes weights and state. Clipping reads the gradients
  // for their norm, and scales them.
  const double vectors = 3 + 2 * state_vectors + (clips ? 3 : 0);
  return base::Seconds(vectors * double(bytes) / memory_bytes_per_second);
}

bool has_times_for(const layout::Profile& profile, const Machine& machine,
                   const std::string& precision) {
  const auto& measured = profile.measured;
  return measured && measured->kind == machine.device_kind && measured->precision == precision;
}

std::vector<LayerTime> layer_times(const layout::Profile& profile, const Machine& machine,
                                   const std::string& precision, std::int64_t batch) {
  const bool measured = has_times_for(profile, machine, precision);
  std::vector<LayerTime> layers;
  base::Range range;
  for (const layout::LayerProfile& layer : profile.layers) {
    layers.push_back(measured ? measured_time(layer, double(batch), profile.measured->batch_sizes)
                              : counted_time(layer, double(batch), rate_of(machine, precision),
                                             *machine.device.memory_bytes_per_second));
    layers.back().range = range = {range.end, range.end + std::size_t(layer.parameters)};
    layers.back().frozen_bytes = double(layer.frozen_bytes);
  }
  return layers;
}

void stretch(std::vector<LayerTime>& layers, base::Seconds measured) {
  if (!(total(layers) > base::Seconds(1e-100)))
    throw base::Error(
        base::Fault::input,
        "--pass-seconds: all times of the profile are zero, so there is nothing to scale");
  const double factor = measured / total(layers);
  for (LayerTime& layer : layers) {
    layer.forward *= factor;
    layer.backward *= factor;
    for (BatchTime& time : layer.measured)
      time = {time.samples, factor * time.forward, factor * time.backward};
  }
}

namespace {

/// The layer's matrix, without its bias. Each output costs two operations for each column. Other
/// layers count as a table of their last dimension, unless they have only a scale and a shift.
std::vector<std::int64_t> shape_of_weights(const layout::LayerProfile& layer) {
  const std::int64_t count = layer.parameters;
  std::int64_t columns = layer.forward_flops / 2;
  for (const std::int64_t size : layer.shape) columns /= std::max<std::int64_t>(size, 1);
  std::vector<std::int64_t> shape = {count};
  for (const std::int64_t rows : layer.shape) {
    if (rows < 1 || count % rows != 0) continue;
    if (count / rows <= 2) return {count};
    if (count / rows == columns || count / rows - 1 == columns) return {rows, columns};
    shape = {count / rows, rows};
  }
  return shape;
}

/// A layer without parameters belongs to the block before it.
std::vector<layout::Block> blocks_of(const layout::Profile& profile) {
  std::vector<layout::Block> blocks;
  for (const layout::LayerProfile& layer : profile.layers) {
    if (layer.parameters == 0) continue;
    const std::size_t begin = blocks.empty() ? 0 : blocks.back().range.end;
    layout::Block block{.range = {begin, begin + std::size_t(layer.parameters)},
                        .tied = layer.tied};
    if (layer.joined && !blocks.empty()) {
      blocks.back() = {.range = {blocks.back().range.begin, block.range.end},
                       .tied = blocks.back().tied || block.tied};
      continue;
    }
    const std::vector<std::int64_t> matrix = shape_of_weights(layer);
    const bool linear = !layer.tied && matrix.size() == 2 &&
                        layer.shape == std::vector{matrix[0]} &&
                        layer.forward_flops == 2 * matrix[0] * matrix[1];
    // A profile may leave out layers, such as a pooling between two linear ones.
    if (linear && (blocks.empty() || !blocks.back().linear() ||
                   blocks.back().outputs == std::size_t(matrix[1]))) {
      block.outputs = std::size_t(matrix[0]);
      block.inputs = std::size_t(matrix[1]);
    }
    blocks.push_back(block);
  }
  return blocks;
}

}  // namespace

layout::Layout layout_of(const layout::Profile& profile) {
  layout::Layout layout;
  std::size_t begin = 0;
  for (const layout::LayerProfile& layer : profile.layers) {
    if (layer.parameters == 0) continue;
    const std::size_t end = begin + std::size_t(layer.parameters);
    layout.parameters.push_back(
        {.name = layer.name,
         .shape = shape_of_weights(layer),
         .range = {begin, end},
         .kind = layer.forward_flops > 0 ? layout::Kind::matrix : layout::Kind::normalisation});
    begin = end;
  }
  int order = int(layout.parameters.size());
  for (layout::Parameter& parameter : layout.parameters) parameter.backward = --order;
  layout.blocks = blocks_of(profile);
  add_costs(profile, layout);
  // A linear block knows its input even where the profile leaves out a pooling before it.
  for (std::size_t block = 1; block < layout.blocks.size(); ++block)
    if (layout.blocks[block].linear())
      layout.blocks[block - 1].shape = {std::int64_t(layout.blocks[block].inputs)};
  layout.input_width = layout.blocks.empty() ? 0 : layout.blocks.front().inputs;
  layout.target_width = 1;
  return layout;
}

}  // namespace parajoule::simulate

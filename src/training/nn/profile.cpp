#include "training/nn/profile.h"

#include "parallel/layout/freeze.h"
#include "training/nn/body.h"
#include "training/nn/convolution_choice.h"
#include "training/nn/replica.h"

namespace parajoule::nn {

namespace {

layout::LayerProfile profile(Layer& layer, std::size_t index, const at::Tensor& output) {
  layout::LayerProfile profile;
  for (const at::Tensor& parameter : layer.parameters(false)) {
    (parameter.requires_grad() ? profile.parameters : profile.frozen) += parameter.numel();
  }
  profile.shape = output.sizes().slice(1).vec();
  profile.forward_flops = 2 * layer.multiply_adds(output);
  profile.backward_flops = (index > 0 ? 2 : 1) * profile.forward_flops;
  profile.activation_bytes =
      (output.numel() / output.size(0) + layer.kept(output)) * std::int64_t(output.element_size());
  return profile;
}

void mark_blocks(layout::Profile& profile, const std::vector<layout::Block>& blocks) {
  auto block = blocks.begin();
  std::size_t offset = 0;
  for (layout::LayerProfile& layer : profile.layers) {
    if (layer.weights() > 0 && offset == block->weights_so_far() && block + 1 != blocks.end())
      ++block;
    layer.joined = offset != block->range.begin + block->frozen.begin;
    layer.tied = block->tied || block->tied_frozen;
    offset += std::size_t(layer.weights());
  }
}

at::Tensor one_sample(Net& net) {
  const Input& input = net.input();
  const at::Device device = net.body().shaped_without_values() || has_convolutions(net)
                                ? at::Device(at::kMeta)
                                : net.body().parameters().front().device();
  return torch::zeros({1, input.channels, input.height, input.width}, device);
}

}  // namespace

layout::Profile profile_of(Net& net) {
  layout::Profile result;
  const auto modules = net.body().named_modules();
  for (const auto& module : modules) {
    auto* const layer = dynamic_cast<Layer*>(module.value().get());
    if (layer == nullptr) continue;
    layer->watch([&, name = module.key()](Layer& seen, const at::Tensor&, const at::Tensor& out) {
      result.layers.push_back(profile(seen, result.layers.size(), out));
      result.layers.back().name = name;
    });
  }
  net.evaluate();
  at::Tensor x = net.prepared(one_sample(net));
  if (!net.body().is_chain()) {
    result.no_chain = no_chain_reason;
    net.body().forward(x);
  }
  for (std::size_t block = 0; net.body().is_chain() && block < net.body().blocks().size();
       ++block) {
    x = net.body().blocks()[block].forward(x);
    const std::vector<std::int64_t> shape = x.sizes().slice(1).vec();
    if (shape != result.layers.back().shape) result.layers.back().block_output = shape;
  }
  net.train();
  for (const auto& module : modules) {
    if (auto* layer = dynamic_cast<Layer*>(module.value().get())) layer->watch({});
  }
  mark_blocks(result, layout_of(net).blocks);
  shorten_backward(result);
  return result;
}

layout::Layout profiled_layout_of(Net& net) {
  layout::Layout layout = layout_of(net);
  add_costs(profile_of(net), layout);
  layout.input_width = std::size_t(one_sample(net).numel());
  return layout;
}

layout::Profile describe(const Model& model) {
  const base::Settings settings(model.name, model.options, {});
  Net net = model.make(settings, model.usual.input, model.usual.outputs);
  return profile_of(net);
}

}  // namespace parajoule::nn

#include "training/nn/replica.h"

#include <algorithm>

#include <ATen/core/Tensor.h>

#include "base/error.h"
#include "base/vector.h"
#include "parallel/layout/freeze.h"
#include "training/nn/body.h"
#include "training/nn/device_operations.h"
#include "training/nn/libtorch.h"
#include "training/nn/net.h"
#include "training/nn/tokens.h"

namespace parajoule::nn {

namespace {

// Tensors that are views of memory which someone else owns.

at::ScalarType type_of(base::Element element) {
  switch (element) {
    case base::Element::float32:
      return at::kFloat;
    case base::Element::float64:
      return at::kDouble;
    case base::Element::float16:
      return at::kHalf;
    case base::Element::bfloat16:
      return at::kBFloat16;
    case base::Element::int64:
      return at::kLong;
    case base::Element::byte:
      return at::kByte;
  }
  base::ensure(false, "every element has a type of tensors");
  return at::kByte;
}

std::vector<std::int64_t> strides_of(at::IntArrayRef shape, Order order) {
  if (order == Order::channels_last && shape.size() == 4) {
    const std::int64_t channels = shape[1], width = shape[3];
    return {shape[2] * width * channels, 1, width * channels, channels};
  }
  std::vector<std::int64_t> strides(shape.size(), 1);
  for (std::size_t i = shape.size(); i-- > 1;) strides[i - 1] = strides[i] * shape[i];
  return strides;
}

enum class Values : std::uint8_t { move, take };
enum class Part : std::uint8_t { trained, frozen };

/// A one-dimensional scale belongs to a normalisation, and so does the shift beside it.
layout::Kind kind_of(const torch::nn::Module& module, const at::Tensor& parameter) {
  if (dynamic_cast<const Embedding*>(&module)) return layout::Kind::embedding;
  if (parameter.dim() > 1) return layout::Kind::matrix;
  const auto parameters = module.named_parameters(false);
  const at::Tensor* const weight = parameters.find("weight");
  const bool scale = weight != nullptr && weight->dim() == 1;
  return scale ? layout::Kind::normalisation : layout::Kind::bias;
}

std::string joined(const std::string& module, const std::string& name) {
  return module.empty() ? name : module + "." + name;
}

base::Range next(std::size_t& end, const at::Tensor& tensor) {
  const std::size_t begin = end;
  end += std::size_t(tensor.numel());
  return {begin, end};
}

void attach(at::Tensor& tensor, const at::Tensor& place, Values values) {
  const torch::NoGradGuard no_grad;
  if (values == Values::move) place.copy_(tensor);
  tensor.set_data(place);
}

/// The module's own running statistics, if they belong to this part.
std::vector<std::pair<std::string, at::Tensor>> statistics_of(const torch::nn::Module& module,
                                                              Part part = Part::trained) {
  if (is_frozen(module) != (part == Part::frozen)) return {};
  auto all = module.named_buffers(false).pairs();
  std::erase_if(all, [](auto& one) { return !one.second.is_floating_point(); });
  return all;
}

void attach_buffers(Net& net, base::Vector buffers, Values values, Part part = Part::trained) {
  std::size_t end = 0;
  for (const auto& module : net.body().modules())
    for (auto& [name, tensor] : statistics_of(*module, part))
      attach(tensor, view(buffers[next(end, tensor)], tensor.sizes()), values);
}

void attach(Net& net, const Replica& replica, Values values) {
  const layout::Layout layout = layout_of(net);
  base::ensure(replica.weights.count() == layout.parameter_count() &&
                   replica.buffers.count() == layout.buffer_count(),
               "a replica has the size of its net");
  auto parameter = layout.parameters.begin();
  for (at::Tensor& tensor : net.body().trained_parameters()) {
    const auto& [name, shape, range, kind, backward] = *parameter++;
    attach(tensor, view(replica.weights[range], shape, net.order()), values);
    tensor.mutable_grad() = replica.gradients.empty()
                                ? at::Tensor()
                                : view(replica.gradients[range], shape, net.order());
  }
  attach_buffers(net, replica.buffers, values);
}

layout::Layout layout_of_part(Net& net, Part part) {
  layout::Layout layout;
  std::size_t weights = 0, buffers = 0;
  for (const auto& module : net.body().named_modules()) {
    for (const auto& item : module.value()->named_parameters(false)) {
      const at::Tensor& tensor = item.value();
      if (tensor.requires_grad() != (part == Part::trained)) continue;
      layout.parameters.push_back({.name = joined(module.key(), item.key()),
                                   .shape = tensor.sizes().vec(),
                                   .range = next(weights, tensor),
                                   .kind = kind_of(*module.value(), tensor)});
    }
    for (const auto& [name, tensor] : statistics_of(*module.value(), part)) {
      layout.buffers.push_back({.name = joined(module.key(), name),
                                .shape = tensor.sizes().vec(),
                                .range = next(buffers, tensor)});
    }
  }
  return layout;
}

/// A block is tied only if the shared matrix trains, and linear only if all of it does.
std::vector<layout::Block> blocks_of(const Body& body) {
  std::vector<layout::Block> blocks;
  layout::Block block{};
  at::Tensor front;
  for (const auto& module : body.modules()) {
    for (const at::Tensor& parameter : module->parameters(false)) {
      if (!front.defined()) front = parameter;
      next((parameter.requires_grad() ? block.range : block.frozen).end, parameter);
    }
    for (const auto& statistic : statistics_of(*module)) next(block.buffers.end, statistic.second);
    if (!body.is_chain() || blocks.size() == body.blocks().size()) continue;
    const auto& [forward, kind, last] = body.blocks()[blocks.size()];
    if (module.get() != last) continue;
    base::ensure(front.defined(), "a block has parameters");
    const bool linear = kind == Body::Block::Kind::linear && block.frozen.size() == 0;
    block.tied = kind == Body::Block::Kind::tied && front.requires_grad();
    block.tied_frozen = kind == Body::Block::Kind::tied && !block.tied;
    block.inputs = linear ? std::size_t(front.size(1)) : 0;
    block.outputs = linear ? std::size_t(front.size(0)) : 0;
    blocks.push_back(block);
    for (base::Range* range : {&block.range, &block.buffers, &block.frozen})
      range->begin = range->end;
    front.reset();
  }
  if (!body.is_chain()) return {block};
  base::ensure(!front.defined(), "every parameter is in a block");
  return blocks;
}

}  // namespace

at::Tensor view(base::Vector values, at::IntArrayRef shape, Order order) {
  base::ensure(values.place() != base::Place::nowhere, "tensors are views of memory");
  base::ensure(c10::multiply_integers(shape) == std::int64_t(values.count()),
               "a view has as many elements as its memory");
  const bool on_gpu = values.place() == base::Place::device;
  const auto options = at::dtype(type_of(values.element())).device(on_gpu ? at::kCUDA : at::kCPU);
  // libtorch finds the GPU from the address, which an empty vector may lack.
  if (on_gpu && values.empty()) return at::empty(shape, options);
  return at::from_blob(values.data(), shape, strides_of(shape, order), options);
}

base::Vector memory_of(const at::Tensor& dense) {
  using enum base::Element;
  const base::Place place = dense.is_cuda() ? base::Place::device : base::Place::host;
  const base::Operations& operations =
      dense.is_cuda() ? device_operations() : base::host_operations();
  for (const base::Element element : {float32, float64, float16, bfloat16, int64, byte})
    if (type_of(element) == dense.scalar_type())
      return {dense.data_ptr(), std::size_t(dense.numel()), element, place, operations};
  throw base::Error(base::Fault::bug, "a tensor has a type that vectors lack");
}

void freeze(Net& net, std::span<const std::string> patterns) {
  const auto parameters = net.body().named_parameters();
  const std::vector<bool> frozen = layout::frozen_by(patterns, parameters.keys());
  for (std::size_t i = 0; i < frozen.size(); ++i) parameters[i]->set_requires_grad(!frozen[i]);
}

layout::Layout frozen_layout_of(Net& net) { return layout_of_part(net, Part::frozen); }

void bind_frozen(Net& net, base::Vector weights) {
  std::size_t end = 0;
  for (at::Tensor& tensor : net.body().frozen_parameters())
    attach(tensor, view(weights[next(end, tensor)], tensor.sizes(), net.order()), Values::take);
}

void bind_frozen_buffers(Net& net, base::Vector buffers) {
  attach_buffers(net, buffers, Values::take, Part::frozen);
}

layout::Layout layout_of(Net& net) {
  layout::Layout layout = layout_of_part(net, Part::trained);
  int place = int(layout.parameters.size());
  for (layout::Parameter& parameter : layout.parameters) parameter.backward = --place;
  layout.blocks = blocks_of(net.body());
  return layout;
}

void bind(Net& net, const Replica& replica) { attach(net, replica, Values::move); }
void bind_to_values(Net& net, const Replica& replica) { attach(net, replica, Values::take); }
void bind_buffers(Net& net, base::Vector buffers) { attach_buffers(net, buffers, Values::take); }

}  // namespace parajoule::nn

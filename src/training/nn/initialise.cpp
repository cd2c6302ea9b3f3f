#include "training/nn/initialise.h"

#include <algorithm>
#include <cmath>

#include "base/error.h"
#include "base/seed.h"
#include "training/nn/body.h"
#include "training/nn/replica.h"

namespace parajoule::nn {

namespace {

std::vector<Initial> initials_of(Net& net) {
  std::vector<Initial> all;
  for (const auto& module : net.body().modules(false))
    if (const auto* layer = dynamic_cast<Layer*>(module.get()))
      std::ranges::copy(layer->initials(), std::back_inserter(all));
  base::ensure(all.size() == net.body().parameters().size(),
               "a layer says how its parameters begin");
  return all;
}

double first_value(const Initial& initial, base::Stream stream, std::size_t element) {
  if (initial.deviation == 0) return initial.mean;
  const bool uniform = initial.spread == Initial::Spread::uniform;
  stream.discard(uniform ? element : 2 * element);
  const double most = initial.deviation * std::sqrt(3.0);
  return initial.mean +
         (uniform ? stream.uniform(-most, most) : initial.deviation * stream.normal());
}

/// The index, as the layer counts, of the element that lies at `offset` in a parameter's memory.
std::size_t element_at(std::size_t offset, at::IntArrayRef shape, Order order) {
  if (order == Order::contiguous || shape.size() != 4) return offset;
  const auto channels = std::size_t(shape[1]), pixels = std::size_t(shape[2] * shape[3]);
  const std::size_t within = offset % (channels * pixels);
  return offset - within + within % channels * pixels + within / channels;
}

void reset_statistics(Net& net) {
  for (auto& buffer : net.body().named_buffers())
    buffer.value().fill_(buffer.key().ends_with("running_var") ? 1 : 0);
}

}  // namespace

void initialise(Net& net, std::uint64_t seed) {
  const torch::NoGradGuard no_grad;
  const std::vector<Initial> initials = initials_of(net);
  const std::vector<at::Tensor> parameters = net.body().parameters();
  for (std::size_t p = 0; p < parameters.size(); ++p) {
    const base::Stream stream = base::stream(seed, base::Purpose::weights, p);
    const at::Tensor drawn = torch::empty(parameters[p].sizes(), at::kDouble);
    const std::span values(drawn.data_ptr<double>(), std::size_t(drawn.numel()));
    for (std::size_t i = 0; i < values.size(); ++i) values[i] = first_value(initials[p], stream, i);
    parameters[p].copy_(drawn);
  }
  reset_statistics(net);
}

void initialise(Net& net, std::uint64_t seed, const layout::Layout& layout,
                const layout::Shard& shard, base::Vector weights) {
  const std::vector<Initial> initials = initials_of(net);
  const auto draw = [&](std::size_t p, at::IntArrayRef shape, std::size_t offset, base::Vector to) {
    const base::Stream stream = base::stream(seed, base::Purpose::weights, p);
    const auto fill = [&]<class T>(std::span<T> values) {
      for (T& value : values)
        value = float(first_value(initials[p], stream, element_at(offset++, shape, net.order())));
    };
    std::vector<std::byte> staged(to.place() == base::Place::device ? to.bytes() : 0);
    const auto host = staged.empty() ? to : base::Vector(staged.data(), to.count(), to.element());
    to.element() == base::Element::float64 ? fill(host.as<double>()) : fill(host.as<float>());
    if (!staged.empty()) to.copy(host);
  };
  const std::vector<std::string> names = net.body().named_parameters().keys();
  for (const auto& [p, whole, stored] : layout::pieces_of(layout, shard)) {
    const layout::Parameter& parameter = layout.parameters[p];
    const auto index = std::size_t(std::ranges::find(names, parameter.name) - names.begin());
    draw(index, parameter.shape, whole.begin - parameter.range.begin, weights[stored]);
  }
  reset_statistics(net);
}

base::Archive::Entry initial_values(Net& net, std::uint64_t seed, std::size_t parameter) {
  const Initial initial = initials_of(net).at(parameter);
  const base::Stream stream = base::stream(seed, base::Purpose::weights, parameter);
  const auto source = [=](std::size_t offset, std::span<std::byte> to) {
    std::size_t element = offset / sizeof(float);
    const base::Vector values(to.data(), to.size() / sizeof(float), base::Element::float32);
    for (float& value : values.as<float>()) value = float(first_value(initial, stream, element++));
  };
  return {base::Element::float32, net.body().parameters()[parameter].sizes().vec(), {}, source};
}

}  // namespace parajoule::nn

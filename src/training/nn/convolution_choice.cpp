#include "training/nn/convolution_choice.h"

#include <algorithm>
#include <utility>

#include "base/error.h"
#include "training/nn/layers.h"

namespace parajoule::nn {
namespace {

std::vector<std::pair<std::string, Convolution*>> convolution_modules(Net& net) {
  std::vector<std::pair<std::string, Convolution*>> found;
  for (const auto& module : net.body().named_modules())
    if (auto* layer = dynamic_cast<Convolution*>(module.value().get()))
      found.emplace_back(module.key(), layer);
  return found;
}

const ConvolutionAlgorithm* fastest_that_fits(const ConvolutionShape& shape,
                                              const WorkspaceLimit& limit,
                                              const ConvolutionTime& time,
                                              std::span<const ConvolutionAlgorithm> algorithms) {
  std::vector<const ConvolutionAlgorithm*> fitting;
  for (const ConvolutionAlgorithm& algorithm : algorithms)
    if (algorithm.applies(shape) && limit.needed(algorithm, shape) <= limit.bytes)
      fitting.push_back(&algorithm);
  base::ensure(!fitting.empty(), "one convolution algorithm needs no workspace");
  if (fitting.size() == 1) return fitting.front();
  std::vector<double> times;
  for (const ConvolutionAlgorithm* algorithm : fitting) times.push_back(time(*algorithm, shape));
  return fitting[std::size_t(std::ranges::min_element(times) - times.begin())];
}

}  // namespace

bool has_convolutions(Net& net) { return !convolution_modules(net).empty(); }

bool can_choose_convolutions(Net& net, Precision precision) {
  return (precision == Precision::float32 || precision == Precision::float64) &&
         net.order() == Order::channels_last && has_convolutions(net);
}

Convolutions convolutions_of(Net& net, std::int64_t batch) {
  const auto modules = convolution_modules(net);
  if (modules.empty()) return {};
  Convolutions layers(modules.size());
  for (std::size_t i = 0; i < modules.size(); ++i)
    modules[i].second->watch([&, i](Layer&, const at::Tensor& input, const at::Tensor&) {
      const auto& [name, module] = modules[i];
      const Convolution::Options& options = module->options();
      layers[i] = {.name = name,
                   .shape = {.batch = batch,
                             .in = options.in,
                             .out = options.out,
                             .height = input.size(2),
                             .width = input.size(3),
                             .kernel = options.kernel,
                             .stride = options.stride,
                             .input_gradient = i > 0},
                   .algorithm = &module->algorithm()};
    });
  const bool training = net.body().is_training();
  net.evaluate();
  const auto [channels, height, width] = net.input();
  net.forward(at::empty({1, channels, height, width}, at::kMeta));
  net.body().train(training);
  for (const auto& [name, module] : modules) module->watch({});
  return layers;
}

void use_convolutions(Net& net, const Convolutions& layers) {
  const auto modules = convolution_modules(net);
  base::ensure(modules.size() == layers.size(), "each convolution has an algorithm");
  for (std::size_t i = 0; i < modules.size(); ++i) modules[i].second->use(*layers[i].algorithm);
}

double WorkspaceLimit::needed(const ConvolutionAlgorithm& algorithm, ConvolutionShape shape) const {
  const std::int64_t training = algorithm.workspace(shape, threads);
  shape.batch = evaluation_batch;
  return double(std::max(training, algorithm.workspace(shape, threads))) *
         double(base::bytes_of(element));
}

double WorkspaceLimit::needed(const Convolutions& layers) const {
  double most = 0;
  for (const ConvolutionLayer& layer : layers)
    most = std::max(most, needed(*layer.algorithm, layer.shape));
  return most;
}

double estimated_time(const ConvolutionAlgorithm& algorithm, const ConvolutionShape& shape) {
  return algorithm.cost(shape);
}

Convolutions fastest_convolutions(Convolutions layers, const WorkspaceLimit& limit,
                                  const ConvolutionTime& time,
                                  std::span<const ConvolutionAlgorithm> algorithms) {
  for (ConvolutionLayer& layer : layers) {
    const auto& first = *std::ranges::find(layers, layer.shape, &ConvolutionLayer::shape);
    layer.algorithm = &first == &layer ? fastest_that_fits(layer.shape, limit, time, algorithms)
                                       : first.algorithm;
  }
  return layers;
}

double largest_workspace(const Convolutions& layers, const WorkspaceLimit& limit) {
  const auto larger_first = [&](const auto& algorithm, const ConvolutionShape& shape) {
    return -limit.needed(algorithm, shape);
  };
  return limit.needed(fastest_convolutions(layers, limit, larger_first));
}

std::function<void()> trial_convolution(const ConvolutionAlgorithm& algorithm,
                                        const ConvolutionShape& shape, base::Element element) {
  const auto ones = [&](at::IntArrayRef sizes) -> at::Tensor {
    const at::ScalarType type = element == base::Element::float64 ? at::kDouble : at::kFloat;
    return at::empty(sizes, type, at::MemoryFormat::ChannelsLast).fill_(1);
  };
  const at::Tensor x = ones({shape.batch, shape.in, shape.height, shape.width});
  const at::Tensor weight = ones({shape.out, shape.in, shape.kernel, shape.kernel});
  const at::Tensor dy = ones({shape.batch, shape.out, shape.out_height(), shape.out_width()});
  std::vector<at::Tensor> leaves{weight.requires_grad_()};
  if (shape.input_gradient) leaves.push_back(x.requires_grad_());
  return [=, &algorithm] {
    torch::autograd::grad({convolve(algorithm, x, weight, {}, shape.stride)}, leaves, {dy});
  };
}

}  // namespace parajoule::nn

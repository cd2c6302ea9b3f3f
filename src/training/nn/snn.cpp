#include "training/nn/snn.h"

#include <cmath>
#include <memory>
#include <string>
#include <utility>

#include <torch/csrc/autograd/functions/utils.h>

#include "base/error.h"
#include "training/nn/layers.h"
#include "training/nn/linear.h"
#include "training/nn/torch_versions.h"

namespace parajoule::nn {
namespace {

struct Firing {
  at::Tensor spikes;
  at::Tensor excess;  ///< v - theta
};

Firing fire(const at::Tensor& x, const Neuron& neuron) {
  const torch::NoGradGuard no_grad;
  Firing all{at::empty_like(x), at::empty_like(x)};
  at::Tensor current = at::zeros_like(x.select(1, 0)), membrane = current, spike = current;
  for (std::int64_t t = 0; t < x.size(1); ++t) {
    current = x.select(1, t).add(current, neuron.synapse_decay);
    membrane = current.add(membrane, neuron.membrane_decay).sub_(spike, neuron.threshold);
    const at::Tensor u = all.excess.select(1, t).copy_(membrane - neuron.threshold);
    spike = all.spikes.select(1, t).copy_(
        neuron.smooth ? 0.5 + u / (1 + neuron.surrogate_slope * u.abs()) : u > 0);
  }
  // The comparison alone would hide diverged weights from the loss.
  all.spikes.add_(all.excess * 0);
  return all;
}

/// The adjoint filters, from ds to dx.
class FiringBackward final : public torch::autograd::Node {
 public:
  FiringBackward(at::Tensor excess, const Neuron& neuron)
      : excess_(std::move(excess)), neuron_(neuron) {}

  torch::autograd::variable_list apply(torch::autograd::variable_list&& gradients) override {
    const torch::NoGradGuard no_grad;
    const at::Tensor of_spikes = std::move(gradients[0]);
    if (!of_spikes.defined()) return {at::Tensor()};
    const at::Tensor surrogate = excess_.abs().mul_(neuron_.surrogate_slope).add_(1).pow_(-2);
    const at::Tensor of_input = at::empty_like(excess_);
    at::Tensor dv = at::zeros_like(excess_.select(1, 0)), dx = dv;
    for (std::int64_t t = excess_.size(1); t-- > 0;) {
      at::Tensor ds = of_spikes.select(1, t);
      if (neuron_.reset_gradient) ds = ds.sub(dv, neuron_.threshold);
      dv = (ds * surrogate.select(1, t)).add_(dv, neuron_.membrane_decay);
      dx = of_input.select(1, t).copy_(dv.add(dx, neuron_.synapse_decay));
    }
    return {of_input};
  }

  void release_variables() override { excess_.reset(); }

 private:
  at::Tensor excess_;
  Neuron neuron_;
};

/// spikes (B, T, in) -> spikes (B, T, out). The first layer takes images and encodes them.
class SpikingLayer final : public Layer {
 public:
  SpikingLayer(const Snn& options, std::size_t index, std::int64_t in)
      : neuron_(options.neuron),
        time_steps_(options.time_steps),
        in_(in),
        encodes_(index == 0),
        weight_(register_parameter("weight", lazy_zeros({options.hidden[index], in}))),
        bias_(register_parameter("bias", lazy_zeros(options.hidden[index]))) {}

  at::Tensor forward(const at::Tensor& input) {
    const at::Tensor x =
        linear(encodes_ ? spikes_of(input, time_steps_) : input, weight_, bias_, Activation::none);
    // The filters add up over time, so they keep the weights' precision under autocast.
    return shown(input, integrate_and_fire(x.to(weight_.scalar_type()), neuron_));
  }

  std::vector<Initial> initials() const override {
    return {{.deviation = 1 / std::sqrt(double(in_))}, {}};
  }
  std::int64_t multiply_adds(const at::Tensor& output) const override {
    return time_steps_ * output.size(2) * in_;
  }
  std::int64_t kept(const at::Tensor& output) const override {
    return time_steps_ * (output.size(2) + (encodes_ ? in_ : 0));
  }

 private:
  Neuron neuron_;
  std::int64_t time_steps_, in_;
  bool encodes_;
  at::Tensor weight_, bias_;
};

class SpikingBody final : public Body {
 public:
  SpikingBody(const Snn& options, std::int64_t in, int classes) {
    for (const std::int64_t out : options.hidden) {
      add(std::make_shared<SpikingLayer>(options, blocks().size(), in), Block::Kind::plain);
      in = out;
    }
    extend_block([](const at::Tensor& spikes) { return spikes.mean(1); });
    add(std::make_shared<Linear>(Linear::Options{.in = in, .out = classes}), Block::Kind::linear);
  }

 private:
  template <class T>
  void add(const std::shared_ptr<T>& layer, Block::Kind kind) {
    register_module("layer" + std::to_string(blocks().size() + 1), layer);
    add_block([layer](const at::Tensor& x) { return layer->forward(x); }, kind);
  }
};

}  // namespace

at::Tensor integrate_and_fire(const at::Tensor& x, const Neuron& neuron) {
  Firing firing = fire(x, neuron);
  if (torch::GradMode::is_enabled() && x.requires_grad()) {
    const auto node = torch_versions::make_node<FiringBackward>(firing.excess, neuron);
    node->set_next_edges(torch::autograd::collect_next_edges(x));
    torch::autograd::set_history(firing.spikes, node);
  }
  return firing.spikes;
}

at::Tensor spikes_of(const at::Tensor& images, std::int64_t time_steps) {
  const at::Tensor rates = (images.flatten(1) / 2).clamp_(-1, 1).unsqueeze(1);
  const at::Tensor times = at::arange(time_steps + 1, images.options()).unsqueeze(1);
  const at::Tensor counts = (rates * times).round_();
  return counts.slice(1, 1) - counts.slice(1, 0, time_steps);
}

Net make_snn(const Snn& options, const Input& input, int classes) {
  if (options.hidden.empty())
    throw base::Error(base::Fault::usage,
                      "snn.hidden = []: needs at least one layer of neurons, such as [128]");
  const std::int64_t in = input.channels * input.height * input.width;
  return {std::make_shared<SpikingBody>(options, in, classes), input, Order::contiguous};
}

}  // namespace parajoule::nn

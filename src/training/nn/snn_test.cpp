#include "training/nn/snn.h"

#include <cmath>
#include <vector>

#include <gtest/gtest.h>

#include "base/error.h"
#include "training/nn/gradients.h"
#include "training/nn/initialise.h"
#include "training/nn/libtorch.h"
#include "training/nn/precision.h"
#include "training/testing/toy.h"

namespace parajoule::nn::snn_test {

constexpr Input image = {.channels = 1, .height = 2, .width = 3};
constexpr Neuron unusual = {
    .synapse_decay = 0.3, .membrane_decay = 0.9, .threshold = 0.7, .surrogate_slope = 2};

at::Tensor waves(at::IntArrayRef shape) {
  return 2 * at::arange(c10::multiply_integers(shape), at::kDouble).square().sin().view(shape);
}

TEST(Snn, NeuronsFireAsInAPlainLoop) {
  const at::Tensor x = waves({2, 12, 3}), spikes = integrate_and_fire(x, unusual);
  for (int sample = 0; sample < 2; ++sample)
    for (int neuron = 0; neuron < 3; ++neuron) {
      double current = 0, membrane = 0, spike = 0;
      for (int t = 0; t < 12; ++t) {
        current = 0.3 * current + x[sample][t][neuron].item<double>();
        membrane = 0.9 * membrane + current - 0.7 * spike;
        spike = membrane > 0.7 ? 1 : 0;
        EXPECT_EQ(spikes[sample][t][neuron].item<double>(), spike) << t;
      }
    }
  EXPECT_NEAR(spikes.mean().item<double>(), 0.5, 0.45);
}

TEST(Snn, GradientsWithASmoothSpikeAreThoseOfFiniteDifferences) {
  Neuron neuron = unusual;
  neuron.smooth = neuron.reset_gradient = true;
  Net net = make_snn({.hidden = {4, 3}, .time_steps = 5, .neuron = neuron}, image, 2);
  toy::Memory<double> memory(net);
  bind(net, memory.replica());
  initialise(net, 1);
  const auto loss = [&] { return net.forward(waves({3, 1, 2, 3})).square().sum(); };
  Gradients gradients(net, memory.replica());
  EXPECT_TRUE(gradients.backward(loss()).empty());
  constexpr double step = 1e-6;
  for (std::size_t i = 0; i < memory.weights.size(); ++i) {
    memory.weights[i] += step;
    const auto above = loss().item<double>();
    memory.weights[i] -= 2 * step;
    const double expected = (above - loss().item<double>()) / (2 * step);
    memory.weights[i] += step;
    EXPECT_NEAR(memory.gradients[i], expected, 1e-8 + 1e-5 * std::abs(expected)) << i;
  }
}

// The membrane is 1.2 and then 0.7, so the surrogates are 1/4 and 1.
TEST(Snn, TheResetPathIsASwitchOfEachGraph) {
  Neuron with_reset = unusual;
  with_reset.reset_gradient = true;
  const at::Tensor x = torch::tensor({1.2, -0.04}, at::kDouble).view({1, 2, 1}).requires_grad_();
  const at::Tensor without = integrate_and_fire(x, unusual),
                   with = integrate_and_fire(x, with_reset);
  const auto last_by_first = [&](const at::Tensor& spikes) {
    return torch::autograd::grad({spikes[0][1][0]}, {x}).front()[0][0][0].item<double>();
  };
  EXPECT_NEAR(last_by_first(without), 0.3 + 0.9, 1e-12);
  EXPECT_NEAR(last_by_first(with), 0.3 + 0.9 - 0.7 / 4, 1e-12);
}

TEST(Snn, APixelAloneDecidesItsSpikes) {
  const at::Tensor spikes = spikes_of(torch::tensor({{0.0, 0.8, -5.0}}), 5)[0].t();
  EXPECT_TRUE(spikes.to(at::kLong).equal(
      torch::tensor({{0, 0, 0, 0, 0}, {0, 1, 0, 1, 0}, {-1, -1, -1, -1, -1}})));
  const at::Tensor batch = waves({5, 37});
  EXPECT_TRUE(spikes_of(batch, 8).slice(0, 3).equal(spikes_of(batch.slice(0, 3), 8)));
}

TEST(Snn, NanReachesTheOutput) {
  EXPECT_TRUE(integrate_and_fire(at::full({1, 2, 1}, NAN), {}).isnan().all().item<bool>());
}

TEST(Snn, Bfloat16GivesNearlyTheGradientsOfFloat32) {
  Net net = make_snn({.hidden = {8, 8}, .neuron = {.smooth = true}}, image, 2);
  toy::Memory<float> memory(net);
  bind(net, memory.replica());
  initialise(net, 1);
  Gradients gradients(net, memory.replica());
  const auto loss = [&](Precision precision) {
    const Lowered lowered(precision);
    return net.forward(waves({3, 1, 2, 3})).to(at::kFloat).sum();
  };
  gradients.backward(loss(Precision::float32));
  const at::Tensor exact = torch::tensor(memory.gradients);
  gradients.backward(loss(Precision::bfloat16));
  const auto error =
      ((torch::tensor(memory.gradients) - exact).norm() / exact.norm()).item<double>();
  EXPECT_GT(error, 0);
  EXPECT_LT(error, 0.1);
}

TEST(Snn, NeedsAHiddenLayer) { EXPECT_THROW(make_snn({}, image, 2), base::Error); }

}  // namespace parajoule::nn::snn_test

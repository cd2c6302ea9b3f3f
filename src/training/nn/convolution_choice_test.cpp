#include "training/nn/convolution_choice.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <map>

#include <gtest/gtest.h>

#include "base/seed.h"
#include "training/nn/layers.h"
#include "training/testing/toy.h"

namespace parajoule::nn {
namespace convolution_choice_test {

using Shape = ConvolutionShape;

bool always(const Shape&) { return true; }

/// Costs and workspaces are members of the shape, so a random shape is a random instance.
const std::array<ConvolutionAlgorithm, 3> made_up{{
    {"a", always, [](const Shape&) { return 7.0; },
     [](const Shape&, int) { return std::int64_t(0); }, nullptr, nullptr},
    {"b", always, [](const Shape& s) { return double(s.in); },
     [](const Shape& s, int threads) { return s.height * threads; }, nullptr, nullptr},
    {"c", [](const Shape& s) { return s.stride == 1; },
     [](const Shape& s) { return double(s.out); },
     [](const Shape& s, int) { return s.width * s.batch; }, nullptr, nullptr},
}};

/// The total is infinite if the choice is not allowed. The limit is for float64.
double total_time(const Convolutions& layers, const WorkspaceLimit& limit) {
  double total = 0;
  for (const ConvolutionLayer& layer : layers) {
    Shape largest = layer.shape;
    largest.batch = std::max(largest.batch, limit.evaluation_batch);
    const auto bytes = double(8 * layer.algorithm->workspace(largest, limit.threads));
    if (!layer.algorithm->applies(layer.shape) || bytes > limit.bytes) return HUGE_VAL;
    total += layer.algorithm->cost(layer.shape);
  }
  return total;
}

double brute_force(Convolutions& layers, const WorkspaceLimit& limit, std::size_t next = 0) {
  if (next == layers.size()) return total_time(layers, limit);
  double least = HUGE_VAL;
  for (const ConvolutionAlgorithm& algorithm : made_up) {
    layers[next].algorithm = &algorithm;
    least = std::min(least, brute_force(layers, limit, next + 1));
  }
  return least;
}

// T3
TEST(ConvolutionChoice, EqualsBruteForce) {
  base::Stream random{1};
  const auto up_to = [&](std::uint64_t most) { return 1 + std::int64_t(random.below(most)); };
  int limited = 0;
  for (int instance = 0; instance < 200; ++instance) {
    Convolutions layers(1 + random.below(6));
    for (ConvolutionLayer& layer : layers)
      layer.shape = {up_to(2), up_to(9), up_to(9), up_to(9), up_to(9), 3, up_to(2)};
    const WorkspaceLimit limit{8 * double(random.below(19)), base::Element::float64, int(up_to(2)),
                               up_to(2)};
    const double least = brute_force(layers, limit);
    EXPECT_EQ(total_time(fastest_convolutions(layers, limit, estimated_time, made_up), limit),
              least);
    limited += int(least > brute_force(layers, {}));
  }
  EXPECT_GT(limited, 50);
}

TEST(ConvolutionChoice, TimesEachShapeOnceAndOnlyWhatCanBeChosen) {
  const Convolutions layers{
      {"", {}}, {"", {.height = 2, .stride = 2}}, {"", {}}, {"", {.width = 2}}};
  std::string timed, chosen;
  const auto time = [&](const ConvolutionAlgorithm& algorithm, const Shape&) {
    timed += algorithm.name;
    return algorithm.name == "c" ? 1.0 : 2.0;
  };
  for (const auto& layer : fastest_convolutions(layers, {.bytes = 4}, time, made_up))
    chosen += layer.algorithm->name;
  EXPECT_EQ(timed, "abcab");
  EXPECT_EQ(chosen, "caca");
}

TEST(ConvolutionChoice, FindsTheShapesOfARealPass) {
  for (const char* name : {"resnet20", "resnet50", "vgg11"}) {
    Net net = toy::make(name, {3, 19, 33}, 2, {{"width", std::int64_t(2)}});
    const Convolutions layers = convolutions_of(net, 2);
    EXPECT_TRUE(net.body().is_training());
    std::size_t seen = 0;
    const auto modules = net.body().named_modules();
    for (const ConvolutionLayer& layer : layers)
      modules[layer.name]->as<Convolution>()->watch(
          [&seen, s = layer.shape](Layer&, const at::Tensor& x, const at::Tensor& y) {
            EXPECT_EQ(x.sizes().vec(), (std::vector{s.batch, s.in, s.height, s.width}));
            EXPECT_EQ(y.sizes().vec(),
                      (std::vector{s.batch, s.out, s.out_height(), s.out_width()}));
            EXPECT_EQ(x.requires_grad(), s.input_gradient);
            ++seen;
          });
    net.evaluate();
    net.forward(at::zeros({2, 3, 19, 33}));
    const std::map<std::string, std::size_t> counts{
        {"resnet20", 19}, {"resnet50", 53}, {"vgg11", 8}};
    EXPECT_EQ(seen, counts.at(name));
  }
}

TEST(ConvolutionChoice, NeedsConvolutionsInFullPrecisionAndChannelsLastOrder) {
  Net usual = toy::make("resnet20", {}, 2), without = toy::make("mlp", {}, 2);
  Net contiguous = toy::make("resnet20", {}, 2, {{"memory_order", std::string("contiguous")}});
  EXPECT_TRUE(can_choose_convolutions(usual, Precision::float64));
  EXPECT_FALSE(can_choose_convolutions(usual, Precision::bfloat16));
  EXPECT_FALSE(can_choose_convolutions(contiguous, Precision::float32));
  EXPECT_FALSE(can_choose_convolutions(without, Precision::float32));
}

}  // namespace convolution_choice_test
}  // namespace parajoule::nn

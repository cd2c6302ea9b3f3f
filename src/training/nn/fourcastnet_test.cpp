#include "training/nn/fourcastnet.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <ostream>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "training/nn/body.h"
#include "training/nn/gradients.h"
#include "training/nn/initialise.h"
#include "training/nn/libtorch.h"
#include "training/nn/precision.h"
#include "training/nn/profile.h"
#include "training/testing/plain_fourcastnet.h"
#include "training/testing/toy.h"

namespace parajoule::nn {
namespace fourcastnet_test {

using testing::HasSubstr;

constexpr int fields = 2;

/// Every size differs from every other, so that none can be taken for another.
constexpr FourCastNet small = {.patch = 2,
                               .width = 6,
                               .depth = 2,
                               .blocks = 2,
                               .mlp_ratio = 3,
                               .hidden_factor = 2,
                               .sparsity = 0.05};
constexpr Input grid = {.channels = 3, .height = 8, .width = 12};  // 4 x 6 tokens

/// Weights of a size at which every bend of the functions is met.
void draw(Net& net) {
  const torch::NoGradGuard no_grad;
  torch::manual_seed(4);
  for (at::Tensor& parameter : net.body().parameters())
    parameter.copy_(0.5 * torch::randn(parameter.sizes(), at::kDouble));
}

struct Case {
  std::string name;
  FourCastNet options;
  Input input;
  friend void PrintTo(const Case& made, std::ostream* out) { *out << made.name; }
};

template <class Change>
Case changed(std::string name, Change change, const Input& input = grid) {
  Case c = {.name = std::move(name), .options = small, .input = input};
  change(c.options);
  return c;
}

class Formulas : public testing::TestWithParam<Case> {
 protected:
  Formulas() : net(make_fourcastnet(GetParam().options, GetParam().input, fields)), memory(net) {
    bind(net, memory.replica());
    draw(net);
    const auto& [channels, height, width] = GetParam().input;
    sample = torch::randn({1, channels, height, width}, at::kDouble);
    for (const layout::Parameter& parameter : layout_of(net).parameters)
      for (std::size_t i = parameter.range.begin; i < parameter.range.end; ++i)
        weights[parameter.name].emplace_back(memory.weights[i], tape);
  }

  PlainFourCastNet::Numbers expected() const {
    const PlainFourCastNet plain(GetParam().options, GetParam().input, fields, weights);
    const double* const values = sample.data_ptr<double>();
    return plain.forward({values, values + sample.numel()});
  }

  Net net;
  toy::Memory<double> memory;
  at::Tensor sample;
  Tape tape;
  PlainFourCastNet::Weights weights;
};

TEST_P(Formulas, ForwardIsThatOfPlainSums) {
  const at::Tensor output = net.forward(sample).contiguous();
  const auto numbers = expected();
  ASSERT_EQ(output.numel(), std::int64_t(numbers.size()));
  for (std::size_t i = 0; i < numbers.size(); ++i)
    ASSERT_NEAR(output.data_ptr<double>()[i], numbers[i].value, 1e-9) << "element " << i;
}

TEST_P(Formulas, BackwardIsThatOfPlainSums) {
  Gradients gradients(net, memory.replica());
  const at::Tensor output = net.forward(sample);
  const at::Tensor factors = torch::randn(output.sizes(), at::kDouble);
  EXPECT_TRUE(gradients.backward((output * factors).sum()).empty());
  Taped loss = 0;
  const auto numbers = expected();
  for (std::size_t i = 0; i < numbers.size(); ++i)
    loss = loss + numbers[i] * factors.data_ptr<double>()[i];
  const std::vector<double> derivatives = tape.derivatives(loss.place);
  for (const layout::Parameter& parameter : layout_of(net).parameters)
    for (std::size_t i = 0; i < parameter.range.end - parameter.range.begin; ++i)
      ASSERT_NEAR(memory.gradients[parameter.range.begin + i],
                  derivatives[weights[parameter.name][i].place], 1e-8)
          << parameter.name << " element " << i;
}

INSTANTIATE_TEST_SUITE_P(
    FourCastNet, Formulas,
    testing::Values(
        changed("published", [](auto&) {}),
        changed("higher_than_wide", [](auto&) {}, {.channels = 3, .height = 12, .width = 4}),
        changed("odd", [](auto&) {}, {.channels = 1, .height = 10, .width = 14}),
        changed("half_the_frequencies", [](auto& o) { o.fraction = 0.5; }),
        changed("lowest", [](auto& o) { o.modes = FourCastNet::ModesKept::lowest; }),
        changed("half_of_the_lowest",
                [](auto& o) {
                  o.modes = FourCastNet::ModesKept::lowest;
                  o.fraction = 0.5;
                }),
        changed("final_norm", [](auto& o) { o.final_norm = FourCastNet::FinalNorm::applied; }),
        changed("one_skip", [](auto& o) { o.filter_skip = false; })),
    [](const auto& made) { return made.param.name; });

// Section 5.1 of what was published: 720 x 1440 fields of 20 channels.
TEST(FourCastNetModel, HasThePublishedParameters) {
  const Usual& usual = model("fourcastnet").usual;
  Net net = toy::make("fourcastnet", usual.input, usual.outputs);
  std::map<std::string, std::size_t> counts;
  for (const layout::Parameter& parameter : layout_of(net).parameters) {
    const std::string& name = parameter.name;
    const bool block = name.starts_with("blocks.");
    counts[block ? "block" : name.substr(0, name.find('.'))] +=
        parameter.range.end - parameter.range.begin;
  }
  EXPECT_EQ(counts["patch_embed"], 983'808u);
  EXPECT_EQ(counts["pos_embed"], 12'441'600u);
  EXPECT_EQ(counts["block"], 12u * 5'023'488u);
  EXPECT_EQ(counts["norm"], 1'536u);
  EXPECT_EQ(counts["head"], 983'040u);
  EXPECT_EQ(layout_of(net).parameter_count(), 74'691'840u);
}

// 2 operations a multiply-add: perceptrons over tokens 1.835e12, of the filter 0.059e12 (46 of 91
// zonal wavenumbers), patches and head 0.032e12 each.
TEST(FourCastNetModel, HasThePublishedOperations) {
  const layout::Profile profile = describe(model("fourcastnet"));
  std::map<std::string, double> flops;
  for (const layout::LayerProfile& layer : profile.layers)
    flops[layer.name.substr(layer.name.rfind('.') + 1)] += double(layer.forward_flops);
  EXPECT_NEAR(flops["fc1"] + flops["fc2"], 1.835e12, 0.0005e12);
  EXPECT_NEAR(flops["filter"], 0.0586e12, 0.00005e12);
  EXPECT_NEAR(flops["proj"], 0.032e12, 0.0005e12);
  EXPECT_NEAR(flops["head"], 0.032e12, 0.0005e12);
  EXPECT_EQ(profile.total().parameters, 74'691'840);
}

TEST(FourCastNetModel, IsProfiledByItsShapesAsByItsValues) {
  Net net = make_fourcastnet(small, grid, fields);
  std::vector<std::vector<std::int64_t>> shapes;
  std::vector<std::string> names;
  for (const auto& item : net.body().named_modules())
    if (auto* layer = dynamic_cast<Layer*>(item.value().get())) {
      names.push_back(item.key());
      layer->watch([&](Layer&, const at::Tensor&, const at::Tensor& output) {
        shapes.push_back(output.sizes().slice(1).vec());
      });
    }
  net.forward(torch::zeros({1, grid.channels, grid.height, grid.width}));
  const layout::Profile profile = profile_of(net);
  ASSERT_EQ(profile.layers.size(), shapes.size());
  for (std::size_t i = 0; i < shapes.size(); ++i) {
    EXPECT_EQ(profile.layers[i].shape, shapes[i]);
    EXPECT_EQ(profile.layers[i].name, names[i]);  // each takes its turn, used or not
  }
}

TEST(FourCastNetModel, BeginsAsPublished) {
  Net net = make_fourcastnet({.patch = 4, .width = 64, .depth = 1}, {4, 64, 64}, 4);
  initialise(net, 3);
  const double most = 1 / std::sqrt(4.0 * 4 * 4);
  for (const auto& item : net.body().named_parameters()) {
    const at::Tensor values = item.value().detach().to(at::kDouble);
    const std::string& name = item.key();
    const double spread = values.std(false).item<double>();
    if (name.starts_with("patch_embed.")) {
      EXPECT_LE(values.abs().max().item<double>(), most) << name;
      EXPECT_NEAR(spread, most / std::sqrt(3.0), most / 6) << name;
    } else if (name.find("norm") != std::string::npos) {
      EXPECT_TRUE((values == (name.ends_with("weight") ? 1 : 0)).all().item<bool>()) << name;
    } else if (name.ends_with(".bias")) {
      EXPECT_TRUE((values == 0).all().item<bool>()) << name;
    } else {
      EXPECT_NEAR(spread, 0.02, 0.02 * 5 / std::sqrt(2.0 * double(values.numel()))) << name;
    }
  }
}

/// Nobody is told of the norm that is never applied, and its gradient is zero.
TEST(FourCastNetModel, TheUnusedNormHasZeroGradients) {
  Net net = make_fourcastnet(small, grid, fields);
  toy::Memory<float> memory(net);
  bind(net, memory.replica());
  draw(net);
  Gradients gradients(net, memory.replica());
  std::size_t told = 0;
  const at::Tensor loss = net.forward(torch::randn({2, 3, 8, 12})).square().sum();
  EXPECT_THAT(gradients.backward(loss, [&](base::Range) { ++told; }), testing::IsEmpty());
  EXPECT_EQ(told, layout_of(net).parameters.size());
  for (const layout::Parameter& parameter : layout_of(net).parameters) {
    double most = 0;
    for (std::size_t i = parameter.range.begin; i < parameter.range.end; ++i)
      most = std::max(most, double(std::abs(memory.gradients[i])));
    EXPECT_EQ(most == 0, parameter.name.starts_with("norm.")) << parameter.name;
  }
}

/// mean over the samples of |forecast - truth| / |truth|
at::Tensor relative_error(const at::Tensor& forecast, const at::Tensor& truth) {
  const at::Tensor off = (forecast - truth).flatten(1).norm(2, 1);
  return (off / truth.flatten(1).norm(2, 1)).mean();
}

// Fine-tuning feeds the first forecast back, and the gradient goes through both steps: it is what
// central differences give, along a direction within each parameter.
TEST(FourCastNetModel, TheGradientOfTwoStepsIsThatOfDifferences) {
  Net net = make_fourcastnet(small, grid, int(grid.channels));
  toy::Memory<double> memory(net);
  bind(net, memory.replica());
  draw(net);
  const auto fields = [] { return torch::randn({2, 3, 8, 12}, at::kDouble); };
  const at::Tensor now = fields(), next = fields(), second = fields();
  const auto loss = [&] {
    const at::Tensor forecast = net.forward(now);
    return relative_error(forecast, next) + relative_error(net.forward(forecast), second);
  };
  Gradients gradients(net, memory.replica());
  EXPECT_THAT(gradients.backward(loss()), testing::IsEmpty());
  const torch::NoGradGuard no_grad;
  constexpr double step = 1e-6;
  for (const layout::Parameter& parameter : layout_of(net).parameters) {
    const auto [begin, end] = parameter.range;
    const std::vector<double> kept = memory.weights;
    double expected = 0;
    for (std::size_t i = begin; i < end; ++i) expected += memory.gradients[i] * std::cos(double(i));
    const auto moved = [&](double length) {
      for (std::size_t i = begin; i < end; ++i)
        memory.weights[i] = kept[i] + length * std::cos(double(i));
      return loss().item<double>();
    };
    const double slope = (moved(step) - moved(-step)) / (2 * step);
    std::copy(kept.begin(), kept.end(), memory.weights.begin());
    EXPECT_NEAR(slope, expected, 1e-6 * std::max(1.0, std::abs(expected))) << parameter.name;
    EXPECT_EQ(expected == 0, parameter.name.starts_with("norm.")) << parameter.name;
  }
}

TEST(FourCastNetModel, ATendencyIsAddedToWhatIsGiven) {
  FourCastNet options = small;
  Net direct = make_fourcastnet(options, grid, int(grid.channels));
  options.target = FourCastNet::Target::tendency;
  Net tendency = make_fourcastnet(options, grid, int(grid.channels));
  initialise(direct, 1);
  initialise(tendency, 1);
  const at::Tensor now = torch::randn({2, 3, 8, 12});
  EXPECT_TRUE(tendency.forward(now).equal(now + direct.forward(now)));
  EXPECT_THROW(make_fourcastnet(options, grid, fields), base::Error);
}

TEST(FourCastNetModel, TheFilterIsExactWhateverTheRestComputesIn) {
  AfnoFilter filter({.height = 4, .width = 6, .depth = 8, .blocks = 2});
  torch::manual_seed(5);
  const torch::NoGradGuard no_grad;
  for (at::Tensor& parameter : filter.parameters()) parameter.copy_(torch::randn_like(parameter));
  const at::Tensor input = torch::randn({2, 4, 6, 8}).to(at::kBFloat16);
  const at::Tensor expected = filter.forward(input.to(at::kFloat)) - input.to(at::kFloat);
  const Lowered lowered(Precision::bfloat16);
  // The product of two float32 matrices is lowered here, outside the filter.
  EXPECT_EQ(torch::ones({2, 2}).mm(torch::ones({2, 2})).scalar_type(), at::kBFloat16);
  const at::Tensor output = filter.forward(input);
  EXPECT_EQ(output.scalar_type(), at::kBFloat16);
  EXPECT_TRUE(output.equal(expected.to(at::kBFloat16) + input));
  EXPECT_EQ(torch::ones({2, 2}).mm(torch::ones({2, 2})).scalar_type(), at::kBFloat16);
}

TEST(FourCastNetModel, TrainsInHalfTheBits) {
  Net net = make_fourcastnet(small, grid, fields);
  initialise(net, 1);
  const at::Tensor sample = torch::randn({2, 3, 8, 12});
  const at::Tensor exact = net.forward(sample).detach();
  const Lowered lowered(Precision::bfloat16);
  const at::Tensor output = net.forward(sample);
  output.to(at::kFloat).square().sum().backward();
  EXPECT_LT((output.to(at::kFloat) - exact).norm().item<double>(),
            0.05 * exact.norm().item<double>());
  EXPECT_FALSE(output.to(at::kFloat).equal(exact));
}

std::string refusal(const FourCastNet& options, const Input& input) {
  try {
    make_fourcastnet(options, input, fields);
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::usage);
    return error.what();
  }
  return "nothing was refused";
}

TEST(FourCastNetModel, SizesThatDoNotFitAreRefused) {
  EXPECT_THAT(refusal({}, {20, 721, 1440}), HasSubstr("patch = 8 does not divide fields of 721 x"));
  EXPECT_THAT(refusal({}, {20, 720, 1442}), HasSubstr("720 x 1442"));
  EXPECT_THAT(refusal({.width = 30}, {20, 16, 16}), HasSubstr("blocks = 8 does not divide"));
  EXPECT_THAT(refusal({.fraction = 0.01}, {20, 16, 16}), HasSubstr("fraction = 0.01 leaves no"));
}

// "kept" of section 5.3: 46 of 91 zonal wavenumbers and all meridional ones.
TEST(AfnoModes, ArePublishedOnesOrTheLowest) {
  EXPECT_EQ(afno_modes(90, 180, 1, true).rows.size(), 90u);
  EXPECT_EQ(afno_modes(90, 180, 1, true).columns, 46);
  EXPECT_EQ(afno_modes(90, 180, 1, false).rows.size(), 90u);
  EXPECT_EQ(afno_modes(90, 180, 1, false).columns, 91);
  EXPECT_EQ(afno_modes(6, 10, 0.5, true).rows, (std::vector<std::int64_t>{2, 3, 4, 5}));
  EXPECT_EQ(afno_modes(6, 10, 0.5, true).columns, 2);
  EXPECT_EQ(afno_modes(6, 10, 0.5, false).rows, (std::vector<std::int64_t>{0, 1, 5}));
  EXPECT_EQ(afno_modes(6, 10, 0.5, false).columns, 3);
}

}  // namespace fourcastnet_test
}  // namespace parajoule::nn

#include "training/nn/catalog.h"

#include <map>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "training/nn/initialise.h"
#include "training/nn/libtorch.h"
#include "training/nn/replica.h"
#include "training/testing/toy.h"

namespace parajoule::nn {
namespace catalog_test {

using testing::HasSubstr;

constexpr Input imagenet = {.channels = 3, .height = 224, .width = 224};
constexpr Input cifar = {.channels = 3, .height = 32, .width = 32};
constexpr Input small = {.channels = 1, .height = 28, .width = 28};

std::size_t parameters(std::string_view name, const Input& input, int classes,
                       const std::map<std::string, base::Value>& given = {}) {
  Net net = toy::make(name, input, classes, given);
  return layout_of(net).parameter_count();
}

// The published counts, of torchvision's models.
TEST(Catalog, ResNetsForImageNetHaveTheirParameters) {
  EXPECT_EQ(parameters("resnet18", imagenet, 1000), 11689512u);
  EXPECT_EQ(parameters("resnet34", imagenet, 1000), 21797672u);
  EXPECT_EQ(parameters("resnet50", imagenet, 1000), 25557032u);
  EXPECT_EQ(parameters("resnet101", imagenet, 1000), 44549160u);
  EXPECT_EQ(parameters("resnet152", imagenet, 1000), 60192808u);
}

TEST(Catalog, VggAndGpt2HaveTheirParameters) {
  EXPECT_EQ(parameters("vgg11", imagenet, 1000), 132863336u);
  EXPECT_EQ(parameters("vgg16", imagenet, 1000), 138357544u);
  EXPECT_EQ(parameters("vgg19", imagenet, 1000), 143667240u);
  EXPECT_EQ(parameters("gpt2", {.width = 1024}, 50257), 124439808u);
}

/// 3x3 convolutions without bias and two numbers a channel of normalisation, written down from the
/// table in section 4.2 of the paper; `n` blocks a stage, width w, 10 classes, 3 channels.
std::size_t counted(std::size_t n, std::size_t w) {
  const auto stage = [n](std::size_t in, std::size_t out) {
    return 9 * (in * out + (2 * n - 1) * out * out) + 2 * 2 * n * out;
  };
  const std::size_t first = 9 * 3 * w + 2 * w;
  return first + stage(w, w) + stage(w, 2 * w) + stage(2 * w, 4 * w) + 4 * w * 10 + 10;
}

TEST(Catalog, ResNetsForCifarHaveTheirParameters) {
  EXPECT_EQ(parameters("resnet20", cifar, 10), counted(3, 16));
  EXPECT_EQ(counted(3, 16), 269722u);  // "0.27M" in table 6 of the paper
  EXPECT_EQ(parameters("resnet32", cifar, 10), counted(5, 16));
  EXPECT_EQ(parameters("resnet44", cifar, 10), counted(7, 16));
  EXPECT_EQ(parameters("resnet56", cifar, 10), counted(9, 16));
  EXPECT_EQ(parameters("resnet110", cifar, 10), counted(18, 16));
  EXPECT_EQ(parameters("resnet20", cifar, 10, {{"width", std::int64_t{5}}}), counted(3, 5));
}

TEST(Catalog, ProjectionsAddTwoLayersToTheCifarFamily) {
  const std::size_t projections = 16 * 32 + 2 * 32 + 32 * 64 + 2 * 64;
  EXPECT_EQ(parameters("resnet20", cifar, 10, {{"shortcut", std::string("projection")}}),
            counted(3, 16) + projections);
}

TEST(Catalog, MlpHasItsParameters) {
  EXPECT_EQ(parameters("mlp", small, 10),
            784u * 1024 + 1024 + 1024u * 1024 + 1024 + 1024u * 10 + 10);
  EXPECT_EQ(parameters("mlp", small, 3, {{"hidden", std::vector<std::int64_t>{}}}), 784u * 3 + 3);
}

TEST(Catalog, AnUnknownModelIsNamedWithTheNearest) {
  try {
    model("resnet51");
    FAIL() << "an unknown model was found";
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::usage);
    EXPECT_THAT(error.what(), HasSubstr("model = resnet51"));
    EXPECT_THAT(error.what(), HasSubstr("'resnet50'"));
  }
}

TEST(Catalog, GroupsThatDoNotDivideTheChannelsAreRefused) {
  try {
    toy::make("resnet18", small, 10, {{"norm", std::string("group")}, {"width", std::int64_t{12}}});
    FAIL() << "32 groups of 12 channels were made";
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::usage);
    EXPECT_THAT(error.what(), HasSubstr("groups = 32"));
    EXPECT_THAT(error.what(), HasSubstr("12 channels"));
  }
}

class EveryModel : public testing::TestWithParam<std::string> {};

// 28 x 28 is far below what the ImageNet family was made for.
TEST_P(EveryModel, TrainsOnSmallImages) {
  std::map<std::string, base::Value> given;
  const bool fields = model(GetParam()).usual.output == Output::fields;
  if (GetParam() != "mlp" && GetParam() != "snn") given = {{"width", std::int64_t{4}}};
  if (fields) given.insert({{"patch", std::int64_t{4}}, {"blocks", std::int64_t{2}}});
  if (GetParam().starts_with("vgg")) given.insert({{"hidden", std::int64_t{16}}, {"dropout", 0.0}});
  Net net = toy::make(GetParam(), small, 7, given);
  initialise(net, 1);
  const at::Tensor output = net.forward(torch::rand({3, 1, 28, 28}));
  const std::vector<std::int64_t> shape =
      fields ? std::vector<std::int64_t>{3, 7, 28, 28} : std::vector<std::int64_t>{3, 7};
  EXPECT_EQ(output.sizes(), at::IntArrayRef(shape));
  EXPECT_TRUE(output.isfinite().all().item<bool>());
  EXPECT_GT(output.std(0).min().item<double>(), 0) << "the output does not depend on the input";
}

INSTANTIATE_TEST_SUITE_P(Models, EveryModel, testing::ValuesIn(toy::names()),
                         [](const auto& name) { return name.param; });

TEST(Net, RefusesSamplesOfAnotherShape) {
  Net net = toy::make("mlp", small, 10);
  try {
    net.forward(torch::zeros({2, 3, 28, 28}));
    FAIL() << "a batch of three channels was taken";
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input);
    EXPECT_THAT(error.what(), HasSubstr("1 x 28 x 28"));
    EXPECT_THAT(error.what(), HasSubstr("[2, 3, 28, 28]"));
  }
}

}  // namespace catalog_test
}  // namespace parajoule::nn

#include "training/nn/catalog.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "base/error.h"
#include "base/nearest.h"
#include "training/nn/classifiers.h"
#include "training/nn/fourcastnet.h"
#include "training/nn/gpt2.h"
#include "training/nn/snn.h"

namespace parajoule::nn {

namespace {

using base::Option;
using Kind = base::Option::Kind;

/// Of channels and outputs: beyond it no machine could hold the weights.
constexpr double most_wide = 1e6;
constexpr double most_deep = 10000;

Option memory_order() {
  return {"memory_order",
          Kind::word,
          "channels_last",
          "memory layout of images",
          {"channels_last", "contiguous"}};
}

std::vector<Option> residual_options(std::string_view width, std::string_view groups) {
  return {
      {"width", Kind::whole, width, "channels of the first stage", {}, 1, most_wide},
      {"norm", Kind::word, "batch", "normalisation", {"batch", "group"}},
      {"groups", Kind::whole, groups, "groups of channels, for norm = group", {}, 1, most_wide},
      {"zero_gamma", Kind::flag, "false",
       "the last normalisation of each block starts with scale 0"},
      {"classifier_deviation",
       Kind::number,
       "0",
       "standard deviation of the last layer's initial weights; 0: the initialisation of He et al.",
       {},
       0},
      memory_order(),
  };
}

std::vector<Option> resnet_options() {
  std::vector<Option> options = residual_options("64", "32");
  options.push_back({"stem",
                     Kind::word,
                     "imagenet",
                     "first convolution. imagenet: 7x7 with pooling, which divides height and "
                     "width by 4; cifar: 3x3, which keeps the size",
                     {"imagenet", "cifar"}});
  return options;
}

std::vector<Option> cifar_options() {
  std::vector<Option> options = residual_options("16", "8");
  options.push_back({"shortcut",
                     Kind::word,
                     "identity",
                     "skip connection in blocks that change the shape (the paper's option A or B)",
                     {"identity", "projection"}});
  return options;
}

Norm::Options norm(const base::Settings& settings) {
  const bool batch = settings.word("norm") == "batch";
  return {.kind = batch ? Norm::Kind::batch : Norm::Kind::group,
          .groups = settings.whole("groups")};
}

Order order(const base::Settings& settings) {
  return settings.word("memory_order") == "contiguous" ? Order::contiguous : Order::channels_last;
}

Net residual_net(ResNet::Block block, const std::vector<int>& blocks, ResNet::Stem stem,
                 ResNet::Shortcut shortcut, const base::Settings& settings, const Input& input,
                 int classes) {
  return make_resnet({.block = block,
                      .blocks = blocks,
                      .width = settings.whole("width"),
                      .stem = stem,
                      .shortcut = shortcut,
                      .norm = norm(settings),
                      .last_gamma = settings.flag("zero_gamma") ? 0.0 : 1.0,
                      .classifier_deviation = settings.number("classifier_deviation"),
                      .order = order(settings)},
                     input, classes);
}

template <ResNet::Block block, int a, int b, int c, int d>
Net resnet(const base::Settings& settings, const Input& input, int classes) {
  const auto stem = settings.word("stem") == "cifar" ? ResNet::Stem::cifar : ResNet::Stem::imagenet;
  return residual_net(block, {a, b, c, d}, stem, ResNet::Shortcut::projection, settings, input,
                      classes);
}

template <int blocks>
Net cifar_resnet(const base::Settings& settings, const Input& input, int classes) {
  const auto shortcut = settings.word("shortcut") == "projection" ? ResNet::Shortcut::projection
                                                                  : ResNet::Shortcut::identity;
  return residual_net(ResNet::Block::basic, {blocks, blocks, blocks}, ResNet::Stem::cifar, shortcut,
                      settings, input, classes);
}

Net mlp(const base::Settings& settings, const Input& input, int classes) {
  return make_mlp(settings.wholes("hidden"), input, classes);
}

std::vector<Option> snn_options() {
  return {
      {"hidden", Kind::wholes, "[128, 128]", "neurons of each hidden layer", {}, 1, most_wide},
      {"time_steps", Kind::whole, "8", "length of a spike train", {}, 1, most_deep},
      {"synapse_decay",
       Kind::number,
       "0.5",
       "fraction of the synaptic current left after each time step",
       {},
       0,
       1},
      {"membrane_decay",
       Kind::number,
       "0.8",
       "fraction of the membrane potential left after each time step",
       {},
       0,
       1},
      {"threshold", Kind::number, "1", "potential above which a neuron fires", {}, 0},
      {"surrogate_slope", Kind::number, "5", "steepness beta of the surrogate gradient", {}, 0},
      {"reset_gradient", Kind::flag, "false",
       "gradients also flow through the reset after a spike"},
  };
}

Net snn(const base::Settings& settings, const Input& input, int classes) {
  return make_snn({.hidden = settings.wholes("hidden"),
                   .time_steps = settings.whole("time_steps"),
                   .neuron = {.synapse_decay = settings.number("synapse_decay"),
                              .membrane_decay = settings.number("membrane_decay"),
                              .threshold = settings.number("threshold"),
                              .surrogate_slope = settings.number("surrogate_slope"),
                              .reset_gradient = settings.flag("reset_gradient")}},
                  input, classes);
}

std::vector<Option> fourcastnet_sizes() {
  return {
      {"patch",
       Kind::whole,
       "8",
       "height and width of the patches that become tokens",
       {},
       1,
       most_wide},
      {"width", Kind::whole, "768", "size of a token (embedding dimension)", {}, 1, most_wide},
      {"depth", Kind::whole, "12", "number of Fourier blocks", {}, 1, most_deep},
      {"blocks",
       Kind::whole,
       "8",
       "groups of channels that the Fourier filter treats separately",
       {},
       1,
       most_wide},
      {"mlp_ratio",
       Kind::whole,
       "4",
       "hidden size of each block's MLP, as a multiple of `width`",
       {},
       1,
       most_deep},
      {"hidden_factor",
       Kind::whole,
       "1",
       "the filter's hidden size, as a multiple of its channels",
       {},
       1,
       most_deep},
  };
}

std::vector<Option> fourcastnet_options() {
  std::vector<Option> options = fourcastnet_sizes();
  const std::vector<Option> others = {
      {"sparsity",
       Kind::number,
       "0.01",
       "threshold (lambda) of the filter's soft shrinkage",
       {},
       0},
      {"fraction",
       Kind::number,
       "1",
       "fraction of the frequencies that the filter keeps",
       {},
       0,
       1},
      {"modes",
       Kind::word,
       "published",
       "which frequencies the filter keeps. published: as in the published code, where the grid's "
       "height limits the zonal frequencies; lowest: the lowest of each axis",
       {"published", "lowest"}},
      {"final_norm",
       Kind::word,
       "unused",
       "normalisation before the last layer: unused, as in the published code, or applied",
       {"unused", "applied"}},
      {"filter_skip", Kind::flag, "true",
       "the filter adds its input to its output, in addition to the block's own skip connection"},
      {"target",
       Kind::word,
       "direct",
       "what the last layer predicts: the next fields, or their change",
       {"direct", "tendency"}},
  };
  options.insert(options.end(), others.begin(), others.end());
  return options;
}

Net fourcastnet(const base::Settings& settings, const Input& input, int fields) {
  using enum FourCastNet::ModesKept;
  using enum FourCastNet::FinalNorm;
  using enum FourCastNet::Target;
  return make_fourcastnet(
      {.patch = settings.whole("patch"),
       .width = settings.whole("width"),
       .depth = settings.whole("depth"),
       .blocks = settings.whole("blocks"),
       .mlp_ratio = settings.whole("mlp_ratio"),
       .hidden_factor = settings.whole("hidden_factor"),
       .sparsity = settings.number("sparsity"),
       .fraction = settings.number("fraction"),
       .modes = settings.word("modes") == "lowest" ? lowest : published,
       .final_norm = settings.word("final_norm") == "applied" ? applied : unused,
       .filter_skip = settings.flag("filter_skip"),
       .target = settings.word("target") == "tendency" ? tendency : direct},
      input, fields);
}

Option dropout_option(std::string_view usual) {
  return {"dropout", Kind::number, usual, "probability of dropping a value in training", {},
          0,         0.99};
}

std::vector<Option> vgg_options() {
  return {
      {"width", Kind::whole, "64", "channels of the first stage", {}, 1, most_wide},
      {"hidden", Kind::whole, "4096", "outputs of both hidden linear layers", {}, 1, most_wide},
      dropout_option("0.5"),
      memory_order(),
  };
}

template <int early, int late>
Net vgg(const base::Settings& settings, const Input& input, int classes) {
  return make_vgg({.convolutions = {early, early, late, late, late},
                   .width = settings.whole("width"),
                   .hidden = settings.whole("hidden"),
                   .dropout = settings.number("dropout"),
                   .order = order(settings)},
                  input, classes);
}

std::vector<Option> gpt2_options() {
  return {
      {"layers", Kind::whole, "12", "number of decoder blocks", {}, 1, most_deep},
      {"width", Kind::whole, "768", "size of a token (embedding dimension)", {}, 1, most_wide},
      {"heads", Kind::whole, "12", "attention heads; must divide the width", {}, 1, most_wide},
      {"context", Kind::whole, "1024", "sequence length, in tokens", {}, 1, most_wide},
      {"vocabulary",
       Kind::whole,
       "0",
       "number of different tokens; 0 means 256 for text, 50257 for a file of tokens",
       {},
       0,
       most_wide},
      dropout_option("0.1"),
  };
}

/// The data is cut to the model's context, so the shape of a sample says nothing new.
Net gpt2(const base::Settings& settings, const Input&, int tokens) {
  const std::int64_t vocabulary = settings.whole("vocabulary");
  return make_gpt2({.layers = settings.whole("layers"),
                    .width = settings.whole("width"),
                    .heads = settings.whole("heads"),
                    .context = settings.whole("context"),
                    .vocabulary = vocabulary > 0 ? vocabulary : tokens,
                    .dropout = settings.number("dropout")});
}

constexpr Usual web_text = {.input = {.width = 1024}, .outputs = 50257, .output = Output::tokens};
constexpr Usual imagenet = {.input = {.channels = 3, .height = 224, .width = 224}, .outputs = 1000};
constexpr Usual cifar = {.input = {.channels = 3, .height = 32, .width = 32}, .outputs = 10};
constexpr Usual mnist = {.input = {.channels = 1, .height = 28, .width = 28}, .outputs = 10};
constexpr Usual era5 = {.input = {.channels = 20, .height = 720, .width = 1440},
                        .outputs = 20,
                        .output = Output::fields};

const std::vector<Model>& table() {
  using enum ResNet::Block;
  constexpr std::string_view paper = "arXiv:1512.03385";
  static const std::vector<Model> models = {
      {"resnet18", "18 layers for ImageNet-sized images, basic blocks", paper, imagenet,
       resnet_options(), resnet<basic, 2, 2, 2, 2>},
      {"resnet34", "34 layers for ImageNet-sized images, basic blocks", paper, imagenet,
       resnet_options(), resnet<basic, 3, 4, 6, 3>},
      {"resnet50", "50 layers for ImageNet-sized images, bottleneck blocks (v1.5)", paper, imagenet,
       resnet_options(), resnet<bottleneck, 3, 4, 6, 3>},
      {"resnet101", "101 layers for ImageNet-sized images, bottleneck blocks (v1.5)", paper,
       imagenet, resnet_options(), resnet<bottleneck, 3, 4, 23, 3>},
      {"resnet152", "152 layers for ImageNet-sized images, bottleneck blocks (v1.5)", paper,
       imagenet, resnet_options(), resnet<bottleneck, 3, 8, 36, 3>},
      {"resnet20", "20 layers for small images", paper, cifar, cifar_options(), cifar_resnet<3>},
      {"resnet32", "32 layers for small images", paper, cifar, cifar_options(), cifar_resnet<5>},
      {"resnet44", "44 layers for small images", paper, cifar, cifar_options(), cifar_resnet<7>},
      {"resnet56", "56 layers for small images", paper, cifar, cifar_options(), cifar_resnet<9>},
      {"resnet110", "110 layers for small images", paper, cifar, cifar_options(), cifar_resnet<18>},
      {"vgg11", "8 convolutions and 3 large linear layers", "arXiv:1409.1556", imagenet,
       vgg_options(), vgg<1, 2>},
      {"vgg16", "13 convolutions and 3 large linear layers", "arXiv:1409.1556", imagenet,
       vgg_options(), vgg<2, 3>},
      {"vgg19", "16 convolutions and 3 large linear layers", "arXiv:1409.1556", imagenet,
       vgg_options(), vgg<2, 4>},
      {"mlp",
       "fully connected layers with ReLU between them",
       "",
       mnist,
       {{"hidden", Kind::wholes, "[1024, 1024]", "outputs of each hidden layer", {}, 1, most_wide}},
       mlp},
      {"snn", "fully connected layers of spiking (leaky integrate-and-fire) neurons",
       "arXiv:2406.06879", mnist, snn_options(), snn},
      {"fourcastnet", "forecasts the weather of the next time step with Fourier layers",
       "arXiv:2202.11214", era5, fourcastnet_options(), fourcastnet},
      {"gpt2", "transformer decoder that predicts the next token of a text", "Radford et al. 2019",
       web_text, gpt2_options(), gpt2},
  };
  return models;
}

}  // namespace

std::string_view word(Output output) {
  constexpr std::string_view words[] = {"classes", "fields", "tokens"};
  return words[std::size_t(output)];
}

std::span<const Model> models() { return table(); }

const Model& model(std::string_view name) {
  const auto found = std::ranges::find(table(), name, &Model::name);
  if (found != table().end()) return *found;
  std::vector<std::string_view> names;
  for (const Model& known : table()) names.push_back(known.name);
  throw base::Error(base::Fault::usage,
                    fmt::format("model = {} is not known{}", name, base::hint(name, names)));
}

}  // namespace parajoule::nn

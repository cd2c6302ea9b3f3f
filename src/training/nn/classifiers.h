#pragma once

// Models that classify images.

#include <array>
#include <cstdint>
#include <vector>

#include "training/nn/layers.h"
#include "training/nn/net.h"

namespace parajoule::nn {

/// ResNet (He et al. 2015, arXiv:1512.03385). Those for ImageNet have four stages, in the form
/// known as v1.5: where a bottleneck block halves the image, the 3x3 convolution has the stride.
/// Those of the CIFAR-10 experiments (section 4.2) have three stages of basic blocks.
struct ResNet {
  /// basic: two 3x3 convolutions; bottleneck: 1x1, 3x3 and 1x1, with four times as many outputs.
  enum class Block : std::uint8_t { basic, bottleneck };
  /// imagenet: 7x7 with stride 2 and a pooling with stride 2; cifar: 3x3 with stride 1.
  enum class Stem : std::uint8_t { imagenet, cifar };
  /// What a shortcut does where the input's shape is not the output's (section 3.3).
  enum class Shortcut : std::uint8_t {
    identity,    ///< option A: takes every stride-th pixel and adds channels of zeros
    projection,  ///< option B: a 1x1 convolution with normalisation
  };

  Block block;
  std::vector<int> blocks;  ///< of each stage
  std::int64_t width;       ///< channels within the first stage's blocks; each stage doubles them
  Stem stem;
  Shortcut shortcut;
  Norm::Options norm;           ///< kind and groups; `channels` and `gamma` are not looked at
  double last_gamma;            ///< first scale of the last normalisation of each block
  double classifier_deviation;  ///< of the last layer's weights at the start; 0: He's
  Order order;
};

/// Throws Error{usage} if the groups do not divide the channels.
Net make_resnet(const ResNet& resnet, const Input& input, int classes);

/// VGG (Simonyan and Zisserman 2014, arXiv:1409.1556, table 1): five stages of 3x3 convolutions,
/// each followed by a pooling, and three fully connected layers. Parameters have torchvision's
/// names.
struct Vgg {
  std::array<int, 5> convolutions;  ///< of each stage
  std::int64_t width;               ///< channels of the first stage; they double three times
  std::int64_t hidden;              ///< outputs of the first two fully connected layers
  double dropout;                   ///< of those outputs
  Order order;
};

/// A pooling halves each side that is longer than one pixel, and the first fully connected layer
/// takes all that is left: 7x7 pixels of 224x224, one of 28x28 or 32x32.
Net make_vgg(const Vgg& options, const Input& input, int classes);

/// Fully connected layers with ReLU between them: input (B, ...) flattened -> hidden[0] -> ... ->
/// classes.
Net make_mlp(const std::vector<std::int64_t>& hidden, const Input& input, int classes);

}  // namespace parajoule::nn

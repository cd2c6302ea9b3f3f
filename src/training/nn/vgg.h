#pragma once

// VGG (Simonyan and Zisserman 2014, arXiv:1409.1556, table 1): five stages of 3x3 convolutions,
// each followed by a pooling, and three fully connected layers. Parameters have torchvision's
// names.

#include <array>
#include <cstdint>

#include "training/nn/net.h"

namespace parajoule::nn {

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

}  // namespace parajoule::nn

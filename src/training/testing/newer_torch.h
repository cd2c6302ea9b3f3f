#pragma once

// Tests that need a newer libtorch are compiled with Debian's too, and say what they leave out.

#include <iostream>
#include <string_view>

#include "training/nn/torch_versions.h"

namespace parajoule::nn::toy {

// Otherwise a feature that is no longer detected would be left out in every stage.
static_assert(TORCH_VERSION_MAJOR * 100 + TORCH_VERSION_MINOR < 207 ||
              (torch_versions::lowers_to_half && torch_versions::supports_gpus));

/// Returns `supported`. If that is false, it prints that `what` is left to the stage torch.
inline bool can_test(bool supported, std::string_view what) {
  if (!supported) std::cout << "left to the stage torch: " << what << '\n';
  return supported;
}

}  // namespace parajoule::nn::toy

#pragma once

// Inference with a model that may not fit into memory.

#include <vector>

#include "base/archive.h"
#include "parallel/comm/communicator.h"
#include "training/nn/chain.h"

namespace parajoule::train {

/// Each pass reads the weights anew, block by block into the same memory. Only tied blocks stay.
class StreamedNet {
 public:
  /// `net` and `memory` outlive it. Throws as `nn::load`.
  StreamedNet(nn::Net& net, const base::Archive& values, base::Element element,
              comm::Communicator& memory);

  /// Gradients must be switched off.
  at::Tensor forward(const at::Tensor& inputs);

 private:
  void read(std::size_t block);

  nn::Net& net_;
  layout::Layout layout_;
  nn::Chain chain_;
  base::Archive::Entry weights_;
  std::vector<base::Vector> blocks_;
};

}  // namespace parajoule::train

#pragma once

// What the loader has read, as a model and its task take it.

#include "training/data/loader.h"
#include "training/nn/net.h"

namespace parajoule::train {

/// How the loader lays out samples for `net`.
inline data::Axes axes_of(const nn::Net& net) {
  return net.order() == nn::Order::channels_last ? data::Axes::channels_last
                                                 : data::Axes::channels_first;
}

/// The samples of a batch as a tensor (N,C,H,W) that views their memory, and their targets: labels
/// (N), tokens (N,W), or fields (N,C',H,W).
struct BatchTensors {
  at::Tensor inputs;
  at::Tensor targets;
};
BatchTensors tensors(const data::Loader::Batch& batch, data::Axes axes, const nn::Input& input,
                     base::Element element);

}  // namespace parajoule::train

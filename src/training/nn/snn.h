#pragma once

// A spiking network of leaky integrate-and-fire neurons, written as IIR filters as in S. Sanjeet et
// al., "SpikePipe", arXiv:2406.06879. The coefficients and the encoding of images are our choice.
//
//   synapse   I[t] = a_s I[t-1] + x[t]                     x[t] = W s_before[t] + b
//   membrane  v[t] = a_m v[t-1] + I[t] - theta s[t-1]
//   spike     s[t] = H(v[t] - theta)                       surrogate: H'(u) = 1 / (1 + beta |u|)^2
//
// The backward pass runs the same filters in reverse time. The term with theta is the reset path.
//
//   dv[t] = a_m dv[t+1] + (ds[t] - theta dv[t+1]) H'(v[t] - theta)
//   dx[t] = a_s dx[t+1] + dv[t]

#include <cstdint>
#include <vector>

#include "training/nn/net.h"

namespace parajoule::nn {

struct Neuron {
  double synapse_decay = 0.5;   ///< a_s
  double membrane_decay = 0.8;  ///< a_m
  double threshold = 1;         ///< theta
  double surrogate_slope = 5;   ///< beta
  bool reset_gradient = false;
  /// H is the sigmoid whose derivative is the surrogate, so finite differences can check gradients.
  bool smooth = false;
};

/// x (B, T, neurons) -> s of the same shape. A membrane that is not finite gives NaN.
at::Tensor integrate_and_fire(const at::Tensor& x, const Neuron& neuron);

/// images (B, ...) -> (B, T, pixels). A normalised pixel p gives evenly spaced spikes of its sign,
/// at the rate min(|p| / 2, 1).
at::Tensor spikes_of(const at::Tensor& images, std::int64_t time_steps);

struct Snn {
  std::vector<std::int64_t> hidden;
  std::int64_t time_steps = 8;
  Neuron neuron = {};
};

/// A linear layer computes the classes from the firing rates of the last hidden layer. Throws
/// Error{usage} if there is none.
Net make_snn(const Snn& options, const Input& input, int classes);

}  // namespace parajoule::nn

#pragma once

// The key `scale_momentum`: A. Kosson et al., "Pipelined Backpropagation at Scale",
// arXiv:2003.11666. From the reference batch size N_r to the global batch size N,
//
//   mu = mu_r^(N / N_r)        lr = lr_r (1 - mu) / (1 - mu_r) * N / N_r
//
// so the velocity decays equally fast per sample, and a sample moves the weights equally far.

#include <cstdint>

#include "runs/experiment/experiment.h"

namespace parajoule::experiment {

struct UpdateRule {
  base::Settings optimizer;
  double learning_rate;  ///< without the factor N / N_r, which optimize::LearningRate applies
};

/// The values are the given ones unless `top` sets the key. Throws Error{usage} if they cannot be
/// scaled.
UpdateRule scaled_momentum(const base::Settings& top, const Choice& optimizer,
                           std::int64_t global_batch_size);

}  // namespace parajoule::experiment

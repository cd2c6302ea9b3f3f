#pragma once

// The first weights of a model.

#include <cstdint>

#include "base/archive.h"
#include "parallel/layout/shard.h"
#include "training/nn/net.h"

namespace parajoule::nn {

/// Draws all weights: He initialisation (He et al. 2015, arXiv:1502.01852), scales 1 (or as the
/// model says), the rest 0; running means 0 and variances 1. Element i of parameter p is the i-th
/// normal (where the model says so, uniform) number of `base::stream(seed, Purpose::weights, p)`,
/// elements counted as the layer sees them: equal seeds give equal weights on every rank, in every
/// memory order, and up to rounding in every precision.
void initialise(Net& net, std::uint64_t seed);

/// Draws the same values, but only those of `shard`, and into `weights`. They are rounded to
/// float32, so that a run begins alike in every precision. `layout` is that of the trained or of
/// the frozen parameters.
void initialise(Net& net, std::uint64_t seed, const layout::Layout& layout,
                const layout::Shard& shard, base::Vector weights);

/// The same values of the parameter with this index, drawn when they are read.
base::Archive::Entry initial_values(Net& net, std::uint64_t seed, std::size_t parameter);

}  // namespace parajoule::nn

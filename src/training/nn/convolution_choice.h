#pragma once

// The choice of an algorithm for each convolution layer (Zou et al. 2017, arXiv:1709.06622).

#include <cstdint>
#include <functional>
#include <limits>
#include <span>
#include <string>
#include <vector>

#include "training/nn/convolution.h"
#include "training/nn/net.h"
#include "training/nn/precision.h"

namespace parajoule::nn {

struct ConvolutionLayer {
  std::string name;
  ConvolutionShape shape;
  const ConvolutionAlgorithm* algorithm = nullptr;
};
/// The layers are in the order of the forward pass.
using Convolutions = std::vector<ConvolutionLayer>;

bool has_convolutions(Net& net);
/// Whether our algorithms can compute this net on CPUs.
bool can_choose_convolutions(Net& net, Precision precision);

/// Returns the layers with their present algorithms. The shapes come from a pass on the device
/// `meta`, which every model with convolutions must allow. It touches no weights.
Convolutions convolutions_of(Net& net, std::int64_t batch);
void use_convolutions(Net& net, const Convolutions& layers);

/// The memory that is left for the workspace of a pass, and what its size depends on.
struct WorkspaceLimit {
  double bytes = std::numeric_limits<double>::infinity();
  base::Element element = base::Element::float32;
  int threads = 1;
  std::int64_t evaluation_batch = 1;  ///< Evaluation uses the algorithms of training.

  double needed(const ConvolutionAlgorithm& algorithm, ConvolutionShape shape) const;
  double needed(const Convolutions& layers) const;
};

/// The time of both passes, in any unit.
using ConvolutionTime = std::function<double(const ConvolutionAlgorithm&, const ConvolutionShape&)>;
double estimated_time(const ConvolutionAlgorithm& algorithm, const ConvolutionShape& shape);

/// Returns the choice with the least total time within the limit. Layers free their workspace, so
/// the limit holds for each alone, and the fastest algorithm that fits each is the exact optimum.
/// Ties go to the earlier algorithm. `time` is asked once for each distinct shape and algorithm
/// that fits, unless only one fits.
Convolutions fastest_convolutions(
    Convolutions layers, const WorkspaceLimit& limit, const ConvolutionTime& time = estimated_time,
    std::span<const ConvolutionAlgorithm> algorithms = convolution_algorithms());

/// Returns the most bytes that any choice within the limit needs.
double largest_workspace(const Convolutions& layers, const WorkspaceLimit& limit);

/// Returns a function that runs both passes on tensors of its own, without random numbers.
std::function<void()> trial_convolution(const ConvolutionAlgorithm& algorithm,
                                        const ConvolutionShape& shape, base::Element element);

}  // namespace parajoule::nn

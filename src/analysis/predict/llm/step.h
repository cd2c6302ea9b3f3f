#pragma once

// The time of a training step: the passes of all microbatches, the transfers, and the update.

#include "analysis/predict/llm/passes.h"

namespace parajoule::llm {

/// The parts are means over the ranks, in seconds, and add up to `seconds`.
struct Step {
  double seconds = 0;
  Work passes = {};
  double update = 0;
  double data_parallel = 0;  ///< what the transfers of weights and gradients add
  double pipeline = 0;       ///< sending, filling, draining, and waiting for the slowest stage
  double sent_bytes = 0;     ///< by a rank, in all kinds of parallelism
  double offload = 0;        ///< The GPU waits for copies to and from the host, and for its update.

  double communication() const { return data_parallel + passes.transfers().seconds; }
};

Step step_of(const Setup& setup, const std::vector<Part>& parts, const Cluster& cluster);

}  // namespace parajoule::llm

#pragma once

// S. Sanjeet et al., "SpikePipe: Accelerated Training of Spiking Neural Networks via Inter-Layer
// Pipelining and Multiprocessor Scheduling", arXiv:2406.06879. A layer's forward pass and the two
// parts of its backward pass are tasks, which may run on different processors. Each layer is a
// stage.

#include <array>
#include <vector>

#include "parallel/schedule/timeline.h"

namespace parajoule::schedule::spikepipe {

inline constexpr std::array tasks{Pass::forward, Pass::input, Pass::weights};

struct Mapping {
  int processors;
  std::vector<std::array<int, tasks.size()>> layers;  ///< the processor of each task

  /// Copies of layers' weights beyond the first, each of which must be sent once for each batch.
  int extra_copies() const;
};

/// The usual pipeline: each processor has whole layers that follow each other.
Mapping whole_layers(Costs costs, int processors);

/// The longest task first, each to the least loaded processor; `whole_layers` if that is as fast.
Mapping single_tasks(Costs costs, int processors);

/// A layer with S layers after it computes batch b with the weights after batch b - 1 - 2 S. The
/// first layer computes no gradient of its input.
Timeline run(const Mapping& mapping, Costs costs, int batches);

/// The time for each batch once the pipeline is full.
double period_of(const Mapping& mapping, Costs costs);

}  // namespace parajoule::schedule::spikepipe

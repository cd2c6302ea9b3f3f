#pragma once

// A cautious estimate of a device's peak memory, from which follows what fits.

#include "analysis/simulate/plan.h"
#include "parallel/methods/holding.h"

namespace parajoule::simulate {

Overheads overheads_of(const layout::Profile& profile, const Machine& machine,
                       const std::string& precision, std::int64_t evaluation_batch_size);

struct PeakMemory {
  double fixed = 0;
  double training = 0;    ///< It grows with the batch.
  double evaluation = 0;  ///< It reuses the memory of training.

  double total() const;
  /// The factor by which the batch can grow within `memory`; 0 if no batch fits.
  double headroom(double memory) const;
};

/// `vector_bytes`: what the rank has allocated for weights, gradients and its method.
PeakMemory peak_memory(const Plan& plan, const methods::Holding& held,
                       const methods::Traits& traits, const methods::Placement& at,
                       double vector_bytes);

}  // namespace parajoule::simulate

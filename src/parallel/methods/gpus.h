#pragma once

// How a method's vectors travel between GPUs.

#include <cstdint>

#include "parallel/methods/catalog.h"

namespace parajoule::methods {

enum class GpuRoute : std::uint8_t {
  nccl,              ///< The method keeps the rules of comm/gpu/nccl.h.
  nccl_collectives,  ///< Only its ranks' collectives do, and the rest goes through the host.
  host,              ///< All goes through the host (comm/gpu/staged.h). Servers have no GPU.
};

GpuRoute gpu_route(const Traits& traits);

}  // namespace parajoule::methods

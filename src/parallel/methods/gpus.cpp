#include "parallel/methods/gpus.h"

#include <algorithm>

namespace parajoule::methods {

GpuRoute gpu_route(const Traits& traits) {
  const bool polls = std::ranges::contains(traits.needs, Need::Kind::polling, &Need::kind);
  if (traits.serving != Serving::none || traits.pace == Pace::own || polls) return GpuRoute::host;
  return traits.services ? GpuRoute::nccl_collectives : GpuRoute::nccl;
}

}  // namespace parajoule::methods

#pragma once

// Communication between GPUs through pinned host memory. It has what NCCL lacks: tags, messages
// from any rank, codecs, services, and peers without a GPU.
//
// - A start copies the values to the host, and `wait` copies them back. The host waits for both.
// - Any message leaves only when the sender's stream is done, so others see the pace of its GPU.
// - A service has a stream of its own, and so need not wait for its rank's pass. A thread's stream
//   is done before that thread takes or releases a lock, and before a service starts or ends.

#include <functional>
#include <memory>

#include "parallel/comm/communicator.h"
#include "parallel/comm/gpu/cuda.h"

namespace parajoule::comm {

struct Staging {
  /// Gives zeros on the GPU.
  std::function<base::Vector(base::Element, std::size_t)> allocate;
  /// Gives so many pinned bytes. Any thread calls it, for each transfer.
  std::function<std::shared_ptr<void>(std::size_t)> pinned;
  /// Calls the function, with this thread's operations on vectors going to the stream.
  std::function<void(const cuda::Stream&, const std::function<void()>&)> run_on;
  /// If false, the inner communicator takes the rank's own collectives on the GPU.
  bool collectives = true;
};

/// The ranks of `inner`, which outlives the result. A peer without a GPU uses its `inner` itself.
std::unique_ptr<Communicator> staged(Communicator& inner, Staging staging);

}  // namespace parajoule::comm

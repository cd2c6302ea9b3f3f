#pragma once

// Communication between GPUs. Vectors on the GPU have stricter rules than communicator.h states:
//
// - All ranks start their transfers in one order, across all groups. Tags are ignored.
// - Messages are queued until the next `done`, `wait`, collective, transfer of the host or `poll`,
//   and then start together. The peers must group their ends of these messages in the same way.
// - A start may wait for the peers' starts, so both ends belong to the same step.
// - `wait` blocks the computing stream, not the host. `arrived` and `await` see no such message.

#include <functional>
#include <memory>
#include <string>

#include "base/quantity.h"
#include "parallel/comm/communicator.h"

namespace parajoule::comm {

/// NCCL on one rank. Its destructor aborts what is under way, and waits for no other rank.
class Nccl {
 public:
  struct Options {
    int gpu;  ///< the calling thread's
    /// Gives zeros on the GPU that outlive this object.
    std::function<base::Vector(base::Element, std::size_t)> allocate;
    base::Seconds give_up;
  };
  /// Collective over `host`.
  Nccl(Communicator& host, Options options);
  ~Nccl();

  /// The ranks of `host`. Vectors on the GPU go through NCCL, and all others through `host`.
  Communicator& world();
  /// Starts the queued messages. Throws if a rank is lost or NCCL has failed; what the GPU has
  /// finished before a call that does not throw is valid.
  void poll();
  /// Collective. Waits until the transfers of all ranks have finished. Without it, the destructor
  /// may cut off values that have left this GPU and not yet reached their receiver.
  void finish();
  /// Ends NCCL's kernels, so that nothing waits for them any longer.
  void abort() noexcept;

  /// Such as "2.32.3".
  static std::string version();

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace parajoule::comm

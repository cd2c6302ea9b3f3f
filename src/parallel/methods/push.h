#pragma once

// Transfers that move on while a pass computes.

#include <span>

#include "parallel/comm/communicator.h"
#include "parallel/methods/worker.h"

namespace parajoule::methods {

/// Asks transfers under way between the layers of a pass, there and back: a transfer moves only
/// when it is asked.
class Push final : public PassHooks {
 public:
  explicit Push(std::span<comm::Request> transfers) : transfers_(transfers) {}
  explicit Push(comm::Request& transfer) : transfers_(&transfer, 1) {}
  void before_forward(int) override { push(); }
  void before_backward(int) override { push(); }
  void ready(base::Range) override { push(); }

 private:
  void push() {
    for (comm::Request& transfer : transfers_) transfer.done();
  }

  std::span<comm::Request> transfers_;
};

}  // namespace parajoule::methods

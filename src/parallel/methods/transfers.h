#pragma once

// Messages that are under way during a pass.

#include <span>
#include <vector>

#include "parallel/comm/communicator.h"
#include "parallel/methods/push.h"
#include "parallel/methods/worker.h"

namespace parajoule::methods {

/// One number as a vector, for a message.
template <class Number>
base::Vector vector_of(Number& value) {
  return base::Vector(std::span(&value, 1));
}

class Transfers {
 public:
  void add(comm::Request transfer) { under_way_.push_back(std::move(transfer)); }

  /// Computes the gradients, and lets the transfers go on between the layers.
  void hide_behind_pass(Worker& worker) {
    // In a rehearsal they go on by themselves, and each question would cost a switch of fibers.
    if (worker.weights().place() == base::Place::nowhere) return worker.compute_gradients();
    Push push(under_way_);
    worker.compute_gradients(push);
  }

  void wait() {
    for (comm::Request& transfer : under_way_) transfer.wait();
    under_way_.clear();
  }

 private:
  std::vector<comm::Request> under_way_;
};

}  // namespace parajoule::methods

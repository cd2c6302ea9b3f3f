#pragma once

// Gradient accumulation and recomputation for a rank that runs every block itself.

#include <functional>
#include <map>
#include <vector>

#include "parallel/methods/blocks.h"
#include "parallel/methods/worker.h"

namespace parajoule::methods {

class Microbatches {
 public:
  /// A method communicates in these. They are called even for a microbatch without samples.
  struct Hooks {
    std::function<void(int number)> before_microbatch;
    std::function<void(int block)> before_forward, before_backward, after_backward;
  };

  Microbatches(comm::Communicator& memory, int count, bool recompute)
      : memory_(memory), count_(count), recompute_(recompute) {}

  int count() const { return count_; }
  /// Whether the batch is computed at once, with all that its backward pass needs kept.
  bool plain() const { return count_ == 1 && !recompute_; }

  /// The gradients of all microbatches add up to that of the mean loss of the rank's batch.
  void run(Worker& worker, const Hooks& hooks);

 private:
  /// Copies the values into `store`, which grows if it has to.
  base::Vector kept_in(base::Vector& store, base::Vector values);
  base::Vector forward(Worker& worker, const Hooks& hooks, Microbatch part, base::Vector input);
  void backward(Worker& worker, const Hooks& hooks, Microbatch part, base::Vector gradient);

  comm::Communicator& memory_;
  int count_;
  bool recompute_;
  base::Vector batch_, statistics_;
  std::map<base::Element, base::Vector>
      gradients_;                              ///< Under autocast, blocks differ in their type.
  std::vector<base::Vector> stores_, inputs_;  ///< of each block that is recomputed
};

/// With recomputation, a sample keeps the input of each block, and all of the block at work.
double kept_with_recomputation(const layout::Layout& model);

}  // namespace parajoule::methods

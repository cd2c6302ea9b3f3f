#pragma once

// A published way to train on many ranks.

#include <vector>

#include "base/archive.h"
#include "base/vector.h"
#include "parallel/methods/staleness.h"
#include "parallel/methods/worker.h"

namespace parajoule::methods {

/// The method drives and the worker obeys, so that `step` reads like the paper's algorithm.
class Method {
 public:
  virtual ~Method() = default;

  /// One batch of this rank, taken by the loop before the call; asks for gradients once, or not at
  /// all if the batch is passed over.
  virtual void step(Worker& worker) = 0;

  /// Of a rank that takes no batches: answers those it serves, and returns when each of them has
  /// left. Called again after each meeting.
  virtual void serve(Worker&) {}
  /// Of a rank that trains: from now on it answers others, also before its next step. Does nothing
  /// if it does so already; `step` calls it too.
  virtual void enter(Worker&) {}
  /// Of every rank that trains, between two steps, before all ranks meet (an evaluation, a
  /// checkpoint, the end): tells the ranks that serve it, and answers others until all have come.
  /// Nothing is applied, and training goes on after the meeting as if this had not been called,
  /// unless the method `drains`.
  virtual void leave(Worker&) {}

  /// Fills copies of what this method would evaluate; all ranks call it together; nothing else is
  /// touched and training goes on as if it had not been called.
  virtual void evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) {
    weights.copy(worker.weights());
    buffers.copy(worker.buffers());
  }

  /// Collective, and only of methods that split the model: the model's output for the worker's
  /// batch, which may be empty. Evaluation uses it, since no rank may have all weights.
  virtual base::Vector forward(Worker&) { return {}; }

  /// Waits for what is under way and stores it, does not apply it.
  virtual void save(base::Archive&) {}
  virtual void load(const base::Archive&) {}

  /// The end of training: applies or drops what is outstanding.
  virtual void finish(Worker&) {}

  /// Between two steps: whether the ranks may have different weights.
  virtual bool apart() const { return false; }

  /// Between two steps: whether this rank can take the next one even if the others stop before it.
  /// Ranks may then pause and save at different steps. The answer is equal on all ranks for the
  /// same step, and such a step does not read `Progress::samples_of_all`.
  virtual bool next_step_is_local() const { return false; }

  /// What this rank has counted since it was made: of itself, or of those it serves. Empty with
  /// methods whose staleness does not depend on who is quicker.
  virtual std::vector<Staleness> staleness() const { return {}; }
};

}  // namespace parajoule::methods

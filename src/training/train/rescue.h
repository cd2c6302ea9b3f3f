#pragma once

// Saves the work since the last checkpoint when a rank or the network is lost.

#include <exception>
#include <optional>
#include <string>
#include <string_view>

#include "training/train/checkpoint_content.h"

namespace parajoule::train {

/// A failure in a step can leave weights partly summed or received, so what is saved is a copy from
/// between two steps. Only two ranks keep one, because all others may wait while a rank copies:
/// rank 0, and one on another node if there is any. If all ranks have one model, only the optimizer
/// writes to the weights, and neither needs a copy; but a GPU applies queued updates even if their
/// all-reduce has failed. A split model cannot be rescued.
class Rescue {
 public:
  explicit Rescue(Job& job);

  /// One of these follows each step, before any call that can notice a lost rank. `keep` renews the
  /// copy as often as 0.5 % of the time allows; `skip` is for a step that must not be saved.
  void keep(const Position& position);
  void skip() { last_step_.reset(); }

  /// Writes the copy if `error` is the loss of another rank. Returns a line for the user, unless
  /// there was nothing to write.
  std::optional<std::string> save(const std::exception& error, const Checkpoints& checkpoints);

  /// Any rank that trains may call this between two steps. Returns a line as `save` does.
  std::optional<std::string> save_now(const Position& position, const Checkpoints& checkpoints);

 private:
  /// What may change before the next update of the weights.
  struct LastStep {
    Position position;
    base::Archive state;
  };

  bool on_cpus() const { return job_.device->place() == base::Place::host; }
  void renew(const Position& position);
  std::optional<Checkpoint> take();
  std::optional<std::string> write(const Checkpoints& checkpoints, std::string_view advice);

  Job& job_;
  bool keeps_;
  std::optional<Checkpoint> copy_;
  base::Archive buffers_;  ///< lent by the net
  std::optional<LastStep> last_step_;
  base::Seconds least_interval_{0};
  base::Seconds due_{0};
};

}  // namespace parajoule::train

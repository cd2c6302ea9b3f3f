#pragma once

// What a rank of an elastic run takes from one set of ranks to the next.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/archive.h"
#include "base/vector.h"
#include "parallel/comm/communicator.h"

namespace parajoule::train {

class Handover {
 public:
  /// `goes_on` is asked after Error{peer}: whether the run continues with the other ranks.
  explicit Handover(std::function<bool()> goes_on) : goes_on_(std::move(goes_on)) {}
  bool goes_on() const { return goes_on_(); }

  /// Who left and who joined last, for the record.
  std::string change;

  /// After each step. Sums work in place, so a rank that dies in one leaves the others with weights
  /// that are partly summed; this copy is whole.
  void keep_weights(base::Vector weights, base::Vector buffers);

  struct State {
    std::int64_t steps = 0;     ///< for which this rank has taken a batch, finished or not
    base::Archive common = {};  ///< must be equal on all ranks: position, learning rate
    base::Archive own = {};     ///< may differ: the optimizer
  };
  /// When the generation ends, in good order or not.
  void keep(State state) { state_ = std::move(state); }

  /// Collective over the new ranks. Sets the weights and buffers of all to the mean of those that
  /// were kept. Returns `steps` and `common` of the first rank that has come furthest, so that no
  /// sample is taken twice; a rank that has kept nothing gets the `own` of another. None if no
  /// rank has kept anything. What was kept stays, in case a rank is lost in here.
  std::optional<State> take_up(comm::Communicator& group, base::Vector weights,
                               base::Vector buffers) const;

 private:
  std::function<bool()> goes_on_;
  std::vector<std::byte> weights_, buffers_;
  std::optional<State> state_;
};

}  // namespace parajoule::train

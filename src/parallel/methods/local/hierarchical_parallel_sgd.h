#pragma once

#include <cstdint>
#include <optional>

#include "parallel/comm/communicator.h"
#include "parallel/methods/method.h"
#include "parallel/methods/own_vector.h"

namespace parajoule::methods {

class HierarchicalParallelSgd final : public Method {
 public:
  struct Options {
    std::int64_t period = 4;  ///< H: steps of a period
    bool adaptive = false;    ///< H follows from how long sums take
  };
  HierarchicalParallelSgd(comm::Communicator& group, Options options)
      : group_(group), adaptive_(options.adaptive), period_(adaptive_ ? 1 : options.period) {}

  /// Throws Error{usage} unless the optimizer is plain SGD (see Worker::momentum).
  static void check_optimizer(std::optional<double> momentum);

  void step(Worker& worker) override;
  void evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;
  void finish(Worker& worker) override;
  bool apart() const override { return steps_ > 0; }

 private:
  void begin(Worker& worker);
  void apply_last_period(Worker& worker);
  std::int64_t steps_of_the_last_sum();

  comm::Communicator& group_;
  bool adaptive_;
  std::int64_t period_;
  OwnVector global_;        ///< W, equal on all ranks
  OwnVector sum_;           ///< S: this rank's gradients since the period began
  OwnVector last_;          ///< P: those of the period before, of all ranks once they have arrived
  bool has_last_ = false;   ///< whether P exists
  comm::Request arriving_;  ///< P
  std::int64_t steps_ = 0;  ///< of the period
  std::optional<std::int64_t> arrived_after_;  ///< so many steps of it, P, on this rank
};

}  // namespace parajoule::methods

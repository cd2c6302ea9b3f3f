#pragma once

// The simulated cluster of `train --machine`: a world in virtual time, and the rows of its record.

#include <functional>
#include <vector>

#include "analysis/predict/simulate/timed_method.h"
#include "training/train/simulated_cluster.h"

namespace parajoule::trainer {

class VirtualCluster final : public train::SimulatedCluster {
 public:
  /// The first two outlive it. `options` are those of `timing`, with what libtorch needs.
  VirtualCluster(const simulate::Simulation& simulation, const simulate::MethodTiming& timing,
                 virtual_time::Options options);

  /// Runs all ranks to their end. If one throws, the record is closed with the cause.
  void run(const std::function<void(comm::Communicator&)>& rank);
  /// The sum of the latest readings.
  base::Joules energy() const;

  base::Seconds now() const override { return world_.now(); }
  std::unique_ptr<methods::Method> timed(std::unique_ptr<methods::Method> method,
                                         comm::Communicator& world) override {
    return timing_.timed(std::move(method), world_, world);
  }
  void evaluate_training_set() override { timing_.evaluate_training_set(world_); }
  train::Rows description() const override;
  store::Step simulated(store::Step step) override;
  std::vector<train::Phases::Interval> take_phases(int rank) override;
  std::vector<store::Reading> take_readings() override { return std::exchange(readings_, {}); }
  void read_energy(int rank) override;
  double byte_scale() const override { return timing_.byte_scale(); }

 private:
  struct RankLog {
    std::vector<train::Phases::Interval> phases;
    base::Seconds waited{0};  ///< until its last step
    base::Seconds read_at{0};
    base::Joules energy{0};
  };

  virtual_time::Options observed(virtual_time::Options options);
  void add_span(const virtual_time::Span& span);
  train::Phases::Interval interval_of(const virtual_time::Span& span) const;
  void describe_node(int node, train::Rows& rows) const;

  const simulate::Simulation& simulation_;
  const simulate::Rehearsal& rehearsal_ = simulation_.rehearsal;
  const simulate::MethodTiming& timing_;
  std::vector<std::int64_t> microbatch_sizes_;  ///< on a rank of each stage of a pipeline
  std::vector<RankLog> ranks_;
  std::vector<store::Reading> readings_;
  virtual_time::World world_;
};

}  // namespace parajoule::trainer

#pragma once

// What the planners of pipelines are asked, and what a stage costs. Times are in seconds.

#include <cstddef>
#include <functional>
#include <limits>
#include <vector>

#include "base/vector.h"
#include "parallel/schedule/timeline.h"

namespace parajoule::planners {

inline constexpr double never = std::numeric_limits<double>::infinity();

struct Passes {
  double forward = 0, backward = 0;
  double both() const { return forward + backward; }
};

struct Block {
  double parameter_bytes = 0;
  double output_bytes = 0;  ///< of a sample
  double kept_bytes = 0;    ///< of a sample, for the backward pass
  double frozen_bytes = 0;  ///< of weights that are not trained
  bool tied = false;        ///< The last block uses its parameters too.
};

struct Link {
  double bytes_per_second = never;  ///< of a port, in each direction
  double latency = 0;
  int shared_by = 1;  ///< devices for each port
  bool half_duplex = false;
};

/// A number of devices on each node.
using Devices = std::vector<int>;

struct Cluster {
  int devices = 1, per_node = 1;
  Link node = {}, network = {};
  double memory_bytes = never;  ///< that a stage may take on a device

  Devices consecutive(int first, int count) const;
};

struct Problem {
  std::vector<Block> blocks;
  std::function<Passes(std::size_t block, double samples)> time;
  Cluster cluster = {};
  double batch = 1;
  int microbatches = 1;
  bool recompute = false;
  int replicas = 0;          ///< of every stage; 0: any
  double state_vectors = 0;  ///< of the optimizer
  double update_per_byte = 0;
  double working_bytes = 0;  ///< that any pass needs for a sample, beside what it keeps

  bool allows(int count) const { return replicas == 0 ? count > 0 : count == replicas; }
};

struct Stage {
  base::Range blocks;
  Devices devices;

  int replicas() const;
};

struct Plan {
  std::vector<Stage> stages;
  double objective = never;  ///< what the planner has minimised
  double makespan = never;   ///< of its schedule, with all-reduces and updates

  /// The stage of each rank.
  std::vector<int> placement() const;
};

/// The time of a transfer or an all-reduce, by its size.
struct Way {
  double latency = 0, per_byte = 0;
  double operator()(double bytes) const { return latency + per_byte * bytes; }
};

/// A stage, or the channel between two.
struct Resource {
  Passes passes;      ///< of a microbatch
  double ending = 0;  ///< its all-reduce and update
};

/// When the last resource has ended, in a timeline with a row for each.
double end_of(const schedule::Timeline& timeline, const std::vector<Resource>& resources);

class Costs {
 public:
  explicit Costs(const Problem& problem);

  const Problem& problem() const { return problem_; }
  Way all_reduce(const Devices& among) const;
  /// A transfer takes as long as its busiest port.
  Way transfer(const Devices& from, const Devices& to) const;

  Resource stage(base::Range blocks, int replicas, Way all_reduce) const;
  /// The channel before a block.
  Resource channel(std::size_t block, Way transfer) const;
  /// Stages and channels in turn.
  std::vector<Resource> resources(const std::vector<Stage>& stages) const;

  /// The most stages from this one to the last with which its activations fit under 1F1B.
  int depth(base::Range blocks, int replicas) const;
  bool fits(const std::vector<Stage>& stages) const;

  /// The blocks and devices at which a stage may begin or end. Large problems get only some, so
  /// that there are about `pairs` pairs of the two.
  struct Grid {
    std::vector<std::size_t> blocks;
    std::vector<int> devices;
  };
  Grid grid(int pairs) const;

 private:
  double sum(base::Range blocks, double Block::* bytes) const;
  double samples(int replicas) const { return problem_.batch / problem_.microbatches / replicas; }

  const Problem& problem_;
  std::vector<Block> before_;                       ///< sums over the earlier blocks
  mutable std::vector<std::vector<Passes>> times_;  ///< the same, by replicas, once they are needed
  double tied_bytes_ = 0;
  Way tied_;
};

}  // namespace parajoule::planners

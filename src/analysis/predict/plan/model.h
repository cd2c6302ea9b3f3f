#pragma once

// Time and energy of a training step on many nodes, from measured steps on one or two. Nothing is
// fitted: the main formulas and intervals are in docs/plan.md.

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "analysis/predict/plan/curve.h"
#include "analysis/predict/plan/value.h"
#include "base/quantity.h"

namespace parajoule::plan {

/// A step as pilot runs measured it.
struct MeasuredStep {
  base::Seconds time{0};
  base::Watts power = {};  ///< of a node, its mean over the step
};

/// What the caps of a plan limit: the watts of a device, or its megahertz.
enum class CapKind : std::uint8_t { power, clock };

/// "250 W" or "1200 MHz".
std::string cap_text(double cap, CapKind kind);

/// How a run is set up.
struct Setup {
  int nodes = 1;
  std::int64_t batch = 1;
  std::optional<double> cap = {};  ///< of a device; see `CapKind`

  auto operator<=>(const Setup&) const = default;
};

/// The steps of all pilot runs with one setup: their mean, and the range that they span.
struct Repeats {
  Value seconds;
  std::optional<Value> joules = {};  ///< of a node; none if no run was metered
};

/// What the pilot runs of one method say. Batches are samples of a device in a step.
struct Pilots {
  int devices = 1;                                  ///< of a node, that train
  base::Watts waiting = {};                         ///< of a node whose processes wait
  bool waiting_guessed = false;                     ///< nobody measured it
  std::map<std::int64_t, MeasuredStep> full = {};   ///< by batch: one full node without a cap
  int nodes = 1;                                    ///< of the runs on most nodes
  std::map<std::int64_t, base::Seconds> wide = {};  ///< by batch: steps on `nodes`, if several
  /// By cap and by batch: steps on one full node.
  std::map<double, std::map<std::int64_t, MeasuredStep>> caps = {};
  /// What a sum of the gradients over very many nodes takes by their network's speed alone. Only
  /// asked for if there is no run on several nodes; none: not known.
  std::optional<base::Seconds> sum = {};
  /// By nodes, between 1 and `nodes`: the same as `wide`.
  std::map<int, std::map<std::int64_t, base::Seconds>> narrower = {};
  double variation = 0;  ///< exponent of the factor by which their own times vary
  /// The nodes of the runs in `full` and `caps`: more than 1 only if none had a single node.
  int base_nodes = 1;
  std::map<Setup, Repeats> repeats = {};
  CapKind cap_kind = CapKind::power;
};

/// Why there is no prediction, and the pilot run that would give one.
struct Unknown {
  std::string why;
  std::string pilot;
  std::string kind = {};  ///< if not empty, the farthest of this kind stands for all in a list
  double distance = 0;    ///< from what was measured: its pilot run also tells of nearer runs
};

struct PredictedStep {
  Value seconds;
  Value joules;  ///< of a node
  Value watts;   ///< of a node
};

/// "one full node" or "8 nodes".
std::string nodes_text(int nodes);

class Model {
 public:
  /// `pilots` must have a step on one full node.
  explicit Model(Pilots pilots);

  const Pilots& pilots() const { return pilots_; }

  /// Whether the pilot runs vary more than published runs do, which makes intervals wider.
  bool unsteady() const;

  std::variant<PredictedStep, Unknown> step(const Setup& setup) const;

  /// The pilot run that would narrow the intervals of a predicted run. Empty: it was made already.
  std::string narrowing_pilot(const Setup& setup) const;

  /// Of a node whose steps take `time`, as is known, without a cap; also for batches smaller than
  /// all measured ones.
  std::variant<Value, Unknown> watts(std::int64_t batch, base::Seconds time) const;

 private:
  /// A step on one full node, and the exponent of how unsure it is.
  struct OnOneNode {
    double seconds;
    double work;  ///< joules beyond those of a waiting node
    double unsure;
    std::optional<double> saved = {};  ///< seconds less, if the cap binds as little as it can
    double longest = 0;                ///< seconds, if it binds as much as it can
  };
  std::optional<Unknown> unknown(const Setup& setup) const;
  std::optional<Unknown> unknown_network(const Setup& setup) const;
  OnOneNode on_one_node(const Setup& setup) const;
  Value exposed(std::int64_t batch) const;
  Value on_many_nodes(const Setup& setup, double seconds) const;
  double slowest_on_many_nodes(const Setup& setup, double seconds) const;
  PredictedStep predicted(const Setup& setup, const Value& seconds, const OnOneNode& one) const;
  void compare_wide_runs();
  double ring(int nodes) const;
  bool ran_on_several(const Setup& setup) const;

  Pilots pilots_;
  Curve seconds_;
  Curve work_;
  /// On a slow network, the longest that an all-reduce can have taken in the largest pilot runs.
  std::optional<double> slow_allreduce_;
  std::optional<std::int64_t> implausible_batch_;  ///< was much faster on more nodes
  std::map<std::int64_t, double> energy_ratios_;   ///< of those runs by batch: measured / modelled
  std::vector<Model> narrower_;  ///< one for each of Pilots::narrower, fewest nodes first
};

}  // namespace parajoule::plan

#pragma once

// Replicas of a pipeline whose schedule is replayed pass by pass, with a planted cause or without.

#include <algorithm>
#include <cmath>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "analysis/testing/made_up_program.h"
#include "base/seed.h"

namespace parajoule::run {

struct MadeUpPipeline {
  static constexpr double forward_share = 1.0 / 3, update_seconds = 0.01, all_reduce_seconds = 0.01;

  std::uint64_t seed = 0;
  int stages = 4, replicas = 2, microbatches = 16, steps = 20;
  bool is_gpipe = false;   ///< Otherwise it is 1F1B.
  std::string cause = {};  ///< "long_stage", "slow_rank" or "uneven_steps"
  int stage = 0, replica = 0;
  double severity = 0.5;
  bool has_uneven_microbatches = false;  ///< Otherwise a replica's are long together.
  bool tells_passes = true;
  bool is_mended = false;  ///< The same work is divided evenly, or the slow rank is as the others.

  int rank_of(int own_stage, int own_replica) const { return own_stage * replicas + own_replica; }

  /// Returns the seconds of all steps but the first.
  double seconds() const {
    double sum = 0;
    for (int step = 1; step < steps; ++step) sum += passes_of(step) + all_reduce_seconds;
    return sum + update_seconds * (steps - 1);
  }

  MadeUpProgram program() const {
    MadeUpProgram program{.steps = steps, .ranks = stages * replicas, .replicas = replicas};
    if (tells_passes) program.facts["passes"] = fmt::to_string(steps * microbatches);
    std::vector<double> passes;
    for (int step = 0; step < steps; ++step) passes.push_back(passes_of(step));
    program.step_of = [*this, passes](int rank, int step) {
      const std::vector<double> costs = costs_of(step, rank / replicas, rank % replicas);
      const double work = std::accumulate(costs.begin(), costs.end(), 0.0);
      return MadeUpProgram::Phases{
          {"forward", work * forward_share},
          {"backward", work * (1 - forward_share)},
          {"exposed_communication", passes[std::size_t(step)] + all_reduce_seconds - work},
          {"update", update_seconds}};
    };
    return program;
  }

  /// Returns the lengths of a step's microbatches by replica. Their mean is 1 in each step.
  std::vector<std::vector<double>> lengths_in(int step) const {
    base::Stream chance{seed, 1, unsigned(step)};
    std::vector<std::vector<double>> lengths;
    double mean = 0;
    while (std::ssize(lengths) < replicas) {
      const double common = 1 + 3 * severity * std::pow(chance.uniform(), 2);
      for (auto& own = lengths.emplace_back(); std::ssize(own) < microbatches;) {
        own.push_back(has_uneven_microbatches ? std::exp(0.8 * severity * chance.normal())
                                              : common);
        mean += own.back() / replicas / microbatches;
      }
    }
    for (std::vector<double>& own : lengths)
      for (double& length : own) length /= mean;
    return lengths;
  }

  /// Returns the factor of each microbatch. Long sequences cost more in some stages than in others.
  std::vector<double> planted_factors(int step, int own_stage, int own_replica) const {
    double factor = 1;
    if (cause == "long_stage" && (is_mended || own_stage == stage))
      factor += is_mended ? severity / stages : severity;
    if (cause == "slow_rank" && !is_mended && own_stage == stage && own_replica == replica)
      factor += severity;
    std::vector<double> factors(std::size_t(microbatches), factor);
    if (cause != "uneven_steps" || is_mended) return factors;
    const double sensitivity = base::Stream{seed, 2, unsigned(own_stage)}.uniform(0.6, 1);
    factors = lengths_in(step)[std::size_t(own_replica)];
    for (double& length : factors) length = 1 + sensitivity * (length - 1);
    return factors;
  }

  /// Returns the seconds of each microbatch's two passes.
  std::vector<double> costs_of(int step, int own_stage, int own_replica) const {
    base::Stream chance{seed, 3, unsigned(step), unsigned(rank_of(own_stage, own_replica))};
    const double mean = std::exp(0.01 * chance.normal()) / microbatches;
    std::vector<double> costs = planted_factors(step, own_stage, own_replica);
    for (double& cost : costs) cost *= mean * std::exp(0.05 * chance.normal());
    return costs;
  }

  /// The ends of a stage's passes so far.
  struct Progress {
    std::vector<double> costs, forward = {}, backward = {};
    double now = 0;
  };

  /// Runs the next pass of a stage if its input is there, and returns whether.
  bool advance(std::vector<Progress>& all, std::size_t place) const {
    Progress& own = all[place];
    const std::size_t in_flight = is_gpipe ? own.costs.size() : all.size() - place;
    const bool is_forward =
        own.forward.size() < std::min(own.costs.size(), own.backward.size() + in_flight);
    std::vector<double>& ends = is_forward ? own.forward : own.backward;
    const std::size_t next = ends.size();
    if (next == own.costs.size()) return false;
    if (is_forward ? place > 0 : place + 1 < all.size()) {
      const std::vector<double>& input =
          is_forward ? all[place - 1].forward : all[place + 1].backward;
      if (input.size() <= next) return false;
      own.now = std::max(own.now, input[next]);
    }
    ends.push_back(own.now += own.costs[next] * (is_forward ? forward_share : 1 - forward_share));
    return true;
  }

  /// Returns the seconds until the last replica has done its passes.
  double passes_of(int step) const {
    double end = 0;
    for (int each = 0; each < replicas; ++each) {
      std::vector<Progress> all;
      while (std::ssize(all) < stages) all.push_back({costs_of(step, int(all.size()), each)});
      for (bool moves = true; std::exchange(moves, false);)
        for (std::size_t place = 0; place < all.size(); ++place) moves |= advance(all, place);
      end = std::max(end, all.front().now);
    }
    return end;
  }
};

/// The seeds take the causes in turn.
inline MadeUpPipeline random_pipeline(std::uint64_t seed) {
  const std::vector<std::string> causes = {"", "long_stage", "slow_rank", "uneven_steps"};
  const std::vector<int> steps = {2, 3, 6, 14, 30};
  base::Stream chance{4, seed};
  MadeUpPipeline pipeline{.seed = seed, .cause = causes[seed % causes.size()]};
  pipeline.stages = 2 + int(chance.below(7));
  pipeline.replicas = 2 + int(chance.below(5));
  pipeline.microbatches = pipeline.stages * (2 << chance.below(3));
  pipeline.steps = steps[chance.below(steps.size())];
  pipeline.is_gpipe = chance.below(2) == 0;
  pipeline.stage = int(chance.below(std::uint64_t(pipeline.stages)));
  pipeline.replica = int(chance.below(std::uint64_t(pipeline.replicas)));
  pipeline.severity = chance.uniform(0.25, 1);
  pipeline.has_uneven_microbatches = chance.below(2) == 0;
  return pipeline;
}

}  // namespace parajoule::run

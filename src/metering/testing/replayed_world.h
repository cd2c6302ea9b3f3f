#pragma once

// Made-up trainings of four coupled ranks, whose GPUs follow curves of their power limit.
//
// All random numbers belong to the work, so every policy meets the same job.

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <functional>
#include <random>
#include <vector>

namespace parajoule::saving::replay {

inline constexpr std::size_t gpus = 4;
using PerGpu = std::array<double, gpus>;

inline double interpolated(const std::vector<double>& xs, const std::vector<double>& ys, double x) {
  const auto i = std::size_t(std::ranges::upper_bound(xs, x) - xs.begin());
  if (i == 0 || i == xs.size()) return i == 0 ? ys.front() : ys.back();
  return std::lerp(ys[i - 1], ys[i], (x - xs[i - 1]) / (xs[i] - xs[i - 1]));
}

/// Times are relative to that at depth 0, and powers to the highest limit.
struct Curve {
  std::vector<double> depths, times, powers;
};

/// Work that no limit slows.
inline Curve flat_curve(double power) { return {{0, 1}, {1, 1}, {power, power}}; }

struct Scenario {
  std::vector<Curve> curves;  ///< of the updates; they follow each other, for equally many steps
  double seconds = 7200;
  double step = 0.2;  ///< the mean seconds of an update
  std::uint32_t seed = 0;
  bool noisy = false;    ///< Steps scatter by 9 % instead of 0.7 %, and some stall.
  double slow_rank = 1;  ///< the work of rank 0, relative to the others
  double host = 0.4;     ///< its power, relative to the GPUs' limits
  double filling = 0;    ///< the share of a pipeline's step in which the stages work in turn

  struct Lengths {
    double spread = 0;        ///< of the logarithm of a batch's tokens
    std::size_t sorted = 1;   ///< So many batches go from long to short.
    bool are_shared = false;  ///< All ranks have the same.
    bool are_told = true;
    double attention = 0;  ///< the share of a mean step that grows with the square
  } lengths = {};
  struct Generation {
    double share = 0;  ///< its time, relative to that of its updates
    std::size_t updates = 1;
    Curve curve = flat_curve(0.4);
  } generation = {};
  struct Evaluation {
    double every = 600, seconds = 30;
    Curve curve = {};     ///< empty: that of the updates
    bool is_told = true;  ///< as a phase
  } evaluation = {};
  struct Loader {
    double batch = 0;  ///< the seconds between its batches, relative to a step; 0: never waited for
    std::size_t workers = 4;
  } loader = {};
  struct Restarts {
    double every = 0, seconds = 60;
  } restarts = {};
  bool tells_late = false;  ///< A step is told when the next one ends, and not after half a second.
};

/// All GPUs begin a part together, and wait for the slowest.
struct Part {
  const Curve* curve = nullptr;
  PerGpu busy = {};    ///< seconds at the original limits
  double idle = 0;     ///< further seconds, as for the network
  double loading = 0;  ///< It needs a batch, which takes a worker so long.
  bool evaluates = false, ends_step = false;
  PerGpu tokens = {};
};

class World : public Scenario {
 public:
  explicit World(const Scenario& scenario) : Scenario(scenario), random_(seed) {
    std::vector<Curve> all = curves;
    if (!evaluation.curve.depths.empty()) all.push_back(evaluation.curve);
    for (const Curve& curve : all) {
      deepest = std::min(deepest, curve.depths.back());
      highest_power = std::max(highest_power, curve.powers[0]);
    }
    for (double& chip : chips) chip = 0.02 * normal();
    drift_ = normal();
    const auto steps_in = [&](double time) {
      const double cycles = time / (step * (1 + generation.share)) / double(generation.updates);
      return std::max<std::size_t>(1, std::size_t(cycles)) * generation.updates;
    };
    const std::size_t steps = steps_in(seconds / (1 + evaluation.seconds / evaluation.every));
    for (std::size_t k = 0; k < steps; ++k) {
      const Curve& curve = curves[k * curves.size() / steps];
      if (k > 0 && k % steps_in(evaluation.every) == 0)
        add_evaluation(evaluation.curve.depths.empty() ? curve : evaluation.curve,
                       evaluation.seconds * std::exp(0.005 * normal()));
      if (restarts.every > 0 && uniform() < step / restarts.every)
        parts.push_back({.curve = &curve, .idle = restarts.seconds * (0.5 + uniform())});
      if (k % generation.updates == 0) draw_lengths();
      if (k % generation.updates == 0 && generation.share > 0) add_generation();
      add_update(curve);
    }
  }
  World(const World&) = delete;  // Its parts point into it.
  World& operator=(const World&) = delete;

  /// A worse chip is slowed by a higher limit.
  double time(const Curve& curve, std::size_t gpu, double depth) const {
    return interpolated(curve.depths, curve.times, depth + chips[gpu] * std::min(1.0, 20 * depth));
  }

  std::vector<Part> parts;
  PerGpu chips{};
  double deepest = 1, highest_power = 0;

 private:
  double normal() { return normal_(random_); }
  double uniform() { return std::uniform_real_distribution()(random_); }

  void add_evaluation(const Curve& curve, double time) {
    parts.push_back({.curve = &curve, .evaluates = true});
    parts.back().busy.fill(time);
  }

  /// Ranks take successive batches of a sorted group, as with Transformers' `group_by_length`.
  void draw_lengths() {
    const auto draw = [&] { return std::exp(lengths.spread * (normal() - lengths.spread / 2)); };
    if (group_.empty()) {
      group_.resize(lengths.sorted * gpus);
      std::ranges::generate(group_, draw);
      if (lengths.sorted > 1) std::ranges::sort(group_);
    }
    for (double& length : lengths_) {
      length = group_.back();
      group_.pop_back();
    }
    if (lengths.are_shared) lengths_.fill(lengths_[0]);
  }

  /// A third of an update's tokens are the prompt, so generation varies more than they do.
  void add_generation() {
    Part& part = parts.emplace_back(Part{.curve = &generation.curve});
    for (std::size_t r = 0; r < gpus; ++r)
      part.busy[r] = generation.share * step * double(generation.updates) *
                     std::max(0.05, 1.5 * lengths_[r] - 0.5) * std::exp(0.02 * normal());
  }

  void add_update(const Curve& curve) {
    const double kept = std::exp(-step / (noisy ? 300 : 600)), scatter = noisy ? 0.03 : 0.005;
    drift_ = kept * drift_ + std::sqrt(1 - kept * kept) * normal();
    const double common = (noisy ? 0.08 : 0.005) * normal() + scatter * drift_;
    Part part{.curve = &curve,
              .idle = step * (noisy && uniform() < 0.002 ? 2.05 : 0.05),
              .loading = loader.batch * step * double(loader.workers) * std::exp(0.02 * normal()),
              .ends_step = true};
    for (std::size_t r = 0; r < gpus; ++r) {
      const double length = lengths_[r],
                   work = std::lerp(length, length * length, lengths.attention);
      part.busy[r] = 0.95 * step * (0.1 + 0.9 * work) * std::exp(common + scatter * normal()) /
                     (r == 0 ? 1 : slow_rank);
      part.tokens[r] = lengths.are_told ? std::round(10'000 * length) : 0;
    }
    parts.push_back(part);
  }

  std::mt19937 random_;
  std::normal_distribution<double> normal_;
  double drift_ = 0;
  std::vector<double> group_;
  PerGpu lengths_{};
};

}  // namespace parajoule::saving::replay

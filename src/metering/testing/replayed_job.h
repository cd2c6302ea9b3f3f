#pragma once

// A training of four coupled ranks in virtual time, whose GPUs follow a curve of their power limit.
//
// It has unequal chips, heating, drift, a counter that is renewed every 0.1 s, limits that take
// 0.3 s to act, steps that are told late, and evaluations for 5 % of the time. All random
// numbers belong to steps, so every policy meets the same job.

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <deque>
#include <random>
#include <utility>
#include <vector>

#include "metering/saving/controller.h"
#include "metering/saving/step_log.h"

namespace parajoule::saving::replay {

inline constexpr std::size_t gpus = 4;
using Depths = std::vector<double>;

inline double interpolated(const std::vector<double>& xs, const std::vector<double>& ys, double x) {
  const auto i = std::size_t(std::ranges::upper_bound(xs, x) - xs.begin());
  if (i == 0 || i == xs.size()) return i == 0 ? ys.front() : ys.back();
  return std::lerp(ys[i - 1], ys[i], (x - xs[i - 1]) / (xs[i] - xs[i - 1]));
}

/// Times are relative to that at depth 0, and powers to the highest limit.
struct Curve {
  std::vector<double> depths, times, powers;
};

struct Scenario {
  std::vector<Curve> curves;  ///< They follow each other, for equally many steps.
  bool noisy = false;         ///< Steps scatter by 9 % instead of 0.7 %, and some stall.
  double slow_rank = 1;       ///< the work of rank 0, relative to the others
  double seconds = 7200;
  std::uint32_t seed = 0;
  double step = 0.2;
  double host = 0.4;   ///< its power, relative to the GPUs' limits
  double filling = 0;  ///< the share of a pipeline's step in which the stages work in turn
  double epoch = 600;  ///< seconds between two evaluations
};

struct World : Scenario {
  struct Step {
    std::array<double, gpus> busy;
    double network;
    bool evaluates;
  };
  std::vector<Step> steps;
  std::array<double, gpus> chips{};  ///< A worse chip is slowed by a higher limit.
  double deepest = 1;

  explicit World(const Scenario& scenario) : Scenario(scenario) {
    std::mt19937 random(seed);
    std::normal_distribution<double> normal;
    for (const Curve& curve : curves) deepest = std::min(deepest, curve.depths.back());
    for (double& chip : chips) chip = 0.02 * normal(random);
    const double kept = std::exp(-step / (noisy ? 300 : 600)), scatter = noisy ? 0.03 : 0.005;
    double drift = normal(random);
    for (int k = 1; k * step * 1.05 < seconds; ++k) {
      drift = kept * drift + std::sqrt(1 - kept * kept) * normal(random);
      const double common = (noisy ? 0.08 : 0.005) * normal(random) + scatter * drift;
      Step next{{}, step * (noisy && random() % 500 == 0 ? 2.05 : 0.05), false};
      for (double& busy : next.busy)
        busy = 0.95 * step / slow_rank * std::exp(common + scatter * normal(random));
      next.busy[0] *= slow_rank;
      steps.push_back(next);
      if (k % int(epoch / step) == 0)
        steps.insert(steps.end(), std::size_t(epoch / 4), {{.2, .2, .2, .2}, 0, true});
    }
  }

  std::size_t part(std::size_t k) const { return k * curves.size() / steps.size(); }
  double time(const Curve& curve, std::size_t gpu, double depth) const {
    return interpolated(curve.depths, curve.times, depth + chips[gpu] * std::min(1.0, 20 * depth));
  }
};

class Job {
 public:
  explicit Job(const World& world) : world_(world) {}

  void set(Depths depths) {
    wanted_ = std::move(depths);
    acts_ = seconds + (world_.step < 2 ? 0.3 : 0);
  }

  /// Takes step `k`, and returns each rank's wait.
  std::array<double, gpus> take(std::size_t k) {
    const Curve& curve = world_.curves[world_.part(k)];
    if (seconds >= acts_ || &curve != curve_) follow(curve);
    std::array<double, gpus> busy = world_.steps[k].busy, waits{};
    double mean = 0;
    for (std::size_t r = 0; r < gpus; ++r) mean += (busy[r] *= times_[r]) / gpus;
    const double time = std::ranges::max(busy) + world_.filling * mean + world_.steps[k].network;
    for (std::size_t r = 0; r < gpus; ++r) {
      waits[r] = time - busy[r];
      const double used = busy[r] * powers_[r] + waits[r] * std::min(0.25, powers_[r]);
      const double load = used / time / curve.powers[0];
      heat_[r] += (load - heat_[r]) * time / (30 + time);
      joules += used * (1 + 0.05 * (heat_[r] - load)) + world_.host * time;
    }
    seconds += time;
    return waits;
  }

  double seconds = 0, joules = 0;

 private:
  void follow(const Curve& curve) {
    curve_ = &curve;
    acts_ = INFINITY;
    for (std::size_t r = 0; r < gpus; ++r) {
      times_[r] = world_.time(curve, r, wanted_[r]);
      powers_[r] = interpolated(curve.depths, curve.powers, wanted_[r]);
    }
  }

  const World& world_;
  const Curve* curve_ = nullptr;
  Depths wanted_ = Depths(gpus);
  double acts_ = 0;
  std::array<double, gpus> times_{}, powers_{}, heat_{1, 1, 1, 1};
};

inline Job untouched(const World& world) {
  Job job(world);
  for (std::size_t k = 0; k < world.steps.size(); ++k) job.take(k);
  return job;
}

/// The whole job under the controller. The windows' `limits` are shares of those found.
class Controlled {
 public:
  Controlled(const World& world, double allowed)
      : job(world),
        host_(world.host * gpus),
        random_(world.seed),
        controller_({allowed, Depths(gpus, world.deepest), world.filling > 0, world.seed}) {
    std::deque<std::pair<double, std::array<double, gpus>>> untold;
    for (std::size_t k = 0; k < world.steps.size(); ++k) {
      const auto waits = job.take(k);
      moments_.push_back(job.seconds);
      counter_.push_back(job.joules - host_ * job.seconds);
      if (!world.steps[k].evaluates) untold.emplace_back(job.seconds, waits);
      for (; untold.size() > 1 && untold[0].first < job.seconds - 0.5; untold.pop_front())
        for (std::size_t r = 0; r < gpus; ++r)
          log_.add(int(r), untold[0].first, untold[0].second[r]);
      if (!held_.empty() || log_.has_begun(gpus)) act();
    }
    rounds.push_back(controller_.unfinished());
  }

  Job job;
  std::vector<Round> rounds;

 private:
  void act() {
    const bool was_paused = std::exchange(paused_, !held_.empty() && log_.pauses(job.seconds));
    auto window = held_.empty() || was_paused ? std::nullopt : log_.cut();
    if (window) {
      const double begin = read_, settled = read(window->settled), end = read(window->end);
      const double first = window->begin == ended_ ? begin : read(window->begin);
      window->energy.measured = end - first;
      window->settled_energy.measured = end - (window->settled == window->begin ? first : settled);
      read_ = end;
      ended_ = window->end;
      for (const double depth : held_) window->limits.push_back(1 - depth);
      if (auto round = controller_.add({*window})) rounds.push_back(*std::move(round));
    }
    if (!window && paused_ == was_paused && !held_.empty()) return;
    const Depths wanted = paused_ ? Depths(gpus) : controller_.depths();
    if (wanted == held_ && !was_paused) return;
    job.set(held_ = wanted);
    log_.switched(job.seconds);
  }

  double read(double moment) {
    const double age = std::uniform_real_distribution(0.0, 0.1)(random_);
    return interpolated(moments_, counter_, moment - age) + host_ * moment;
  }

  double host_;
  std::minstd_rand random_;
  Controller controller_;
  StepLog log_;
  Depths held_;
  bool paused_ = false;
  std::vector<double> moments_, counter_;
  double read_ = 0, ended_ = 0;
};

}  // namespace parajoule::saving::replay

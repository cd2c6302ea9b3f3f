#pragma once

// Runs a made-up training in virtual time, alone or under the code that saves energy in a real one.
//
// It has unequal chips, heating, a counter that is renewed every 0.1 s, limits that take 0.3 s to
// act, steps that are told late, and a loader that prefetches as PyTorch's does.

#include <algorithm>
#include <cmath>
#include <deque>
#include <random>
#include <utility>
#include <vector>

#include "metering/saving/controller.h"
#include "metering/saving/step_log.h"
#include "metering/testing/replayed_world.h"

namespace parajoule::saving::replay {

using Depths = std::vector<double>;

class Job {
 public:
  struct Step {
    double end = 0, data_wait = 0, evaluation = 0;
    PerGpu waits = {}, tokens = {};
  };

  explicit Job(const World& world) : world_(world) { begin_part(); }

  void set(Depths depths) {
    wanted_ = std::move(depths);
    acts_ = seconds + 0.3;
  }

  bool has_ended() const { return part_ == world_.parts.size(); }

  /// Goes on until that moment, or to the end of a step, which it then returns.
  std::optional<Step> run(double until = INFINITY) {
    while (!has_ended() && seconds < until) {
      if (seconds >= acts_) {
        depths_ = wanted_;
        acts_ = INFINITY;
        curve_ = nullptr;
      }
      const Part& part = world_.parts[part_];
      if (!advance(part, std::min(until, acts_) - seconds)) continue;
      std::optional<Step> step;
      if (part.ends_step)
        step = {seconds, step_.data_wait, step_.evaluation, step_.waits, part.tokens};
      if (part.ends_step) step_ = {};
      ++part_;
      begin_part();
      if (step) return step;
    }
    return {};
  }

  Job& finish() {
    while (!has_ended()) run();
    return *this;
  }

  double joules() const { return gpu_joules + world_.host * gpus * seconds; }

  double seconds = 0, gpu_joules = 0;

 private:
  static constexpr double waiting_power = 0.25, leakage = 0.05, cooling_seconds = 30;

  /// Each worker is two batches ahead, and the batches come in their order.
  void begin_part() {
    if (has_ended()) return;
    const Part& part = world_.parts[part_];
    left_ = 1;
    idle_ = part.idle;
    if (part.loading <= 0) return;
    const std::size_t workers = world_.loader.workers;
    while (ready_.size() <= 2 * workers)
      ready_.push_back(
          part.loading +
          std::max(seconds, ready_.size() < workers ? 0 : ready_.end()[-std::ptrdiff_t(workers)]));
    step_.data_wait = std::max(0.0, ready_.front() - seconds);
    ready_.back() = std::max(ready_.back(), ready_.front() + part.loading);
    ready_.pop_front();
    idle_ += step_.data_wait;
  }

  /// Returns whether the part has ended within so many seconds.
  bool advance(const Part& part, double most) {
    if (curve_ != part.curve) follow(*part.curve);
    if (idle_ > 0) {
      const double time = std::min(idle_, most);
      idle_ -= time;
      spend(time, {});
      return false;
    }
    PerGpu busy = part.busy;
    double mean = 0;
    for (std::size_t r = 0; r < gpus; ++r) mean += (busy[r] *= times_[r]) / gpus;
    const double whole = std::ranges::max(busy) + world_.filling * mean;
    if (whole <= 0) return true;
    const double share = std::min(left_, most / whole);
    for (std::size_t r = 0; r < gpus; ++r) {
      if (!part.evaluates) step_.waits[r] += share * (whole - busy[r]);
      busy[r] *= share;
    }
    spend(share * whole, busy);
    if (part.evaluates) step_.evaluation += share * whole;
    left_ -= share;
    return left_ <= 0;
  }

  /// A chip that is hotter than its present load would make it leaks more.
  void spend(double time, const PerGpu& busy) {
    const double adapted = -std::expm1(-time / cooling_seconds);
    for (std::size_t r = 0; r < gpus && time > 0; ++r) {
      const double used =
          busy[r] * powers_[r] + (time - busy[r]) * std::min(waiting_power, powers_[r]);
      const double excess = heat_[r] - used / time / world_.highest_power;
      gpu_joules += used * (1 + leakage * excess * adapted * cooling_seconds / time);
      heat_[r] -= excess * adapted;
    }
    seconds += std::max(time, 1e-12);
  }

  void follow(const Curve& curve) {
    curve_ = &curve;
    for (std::size_t r = 0; r < gpus; ++r) {
      times_[r] = world_.time(curve, r, depths_[r]);
      powers_[r] = interpolated(curve.depths, curve.powers, depths_[r]);
    }
  }

  const World& world_;
  std::size_t part_ = 0;
  double left_ = 1, idle_ = 0;  ///< of the part: the share of its work, and the seconds before that
  Step step_;
  std::deque<double> ready_;  ///< the moments of the next batches
  const Curve* curve_ = nullptr;
  Depths depths_ = Depths(gpus), wanted_;
  double acts_ = INFINITY;
  PerGpu times_{}, powers_{}, heat_{1, 1, 1, 1};
};

inline Job untouched(const World& world) { return Job(world).finish(); }

/// The whole job under the controller. The windows' `limits` are shares of those found.
class Controlled {
 public:
  Controlled(const World& world, double allowed)
      : job(world),
        world_(world),
        random_(world.seed),
        controller_({allowed, Depths(gpus, world.deepest), world.filling > 0, world.seed}) {
    constexpr double tick = 0.1;  // seconds; the counter is renewed as often
    for (double now = tick; !job.has_ended(); now += tick) {
      while (const auto step = job.run(now)) untold_.push_back(*step);
      counter_.push_back(job.gpu_joules);
      moments_.push_back(job.seconds);
      tell();
      if (!held_.empty() || log_.has_begun(gpus)) act();
    }
    rounds.push_back(controller_.unfinished());
  }

  Job job;
  std::vector<Round> rounds;

 private:
  void tell() {
    constexpr double delay = 0.5;  // seconds
    for (; !untold_.empty(); untold_.pop_front()) {
      const Job::Step& step = untold_.front();
      if (world_.tells_late ? untold_.size() < 2 : step.end > job.seconds - delay) return;
      for (std::size_t r = 0; r < gpus; ++r) {
        log_.add(int(r), {step.end, step.waits[r], step.tokens[r]});
        if (step.data_wait > 0)
          log_.add_phase(int(r), Phase::data_wait, step.end - step.data_wait, step.end);
        if (step.evaluation > 0 && world_.evaluation.is_told)
          log_.add_phase(int(r), Phase::interlude, step.end - step.evaluation, step.end);
      }
    }
  }

  void act() {
    const bool was_paused = std::exchange(paused_, log_.pauses(job.seconds));
    if (paused_ != was_paused && !held_.empty()) {
      job.set(paused_ ? Depths(gpus) : held_);
      log_.followed(job.seconds);
    }
    if (!held_.empty()) {
      std::optional<NodeWindow> window = log_.cut();
      if (!window) return;
      add_energy(*window);
      for (const double depth : held_) window->limits.push_back(1 - depth);
      if (auto round = controller_.add({*window})) rounds.push_back(*std::move(round));
    }
    const bool switches = std::exchange(held_, controller_.depths()) != controller_.depths();
    if (switches && !paused_) job.set(held_);
    log_.plan({.depth = std::ranges::max(held_),
               .follows_switch = switches,
               .begins_round = controller_.unfinished().empty()},
              job.seconds);
  }

  void add_energy(NodeWindow& window) {
    const double begin = window.begin == read_at_ ? read_ : read(window.begin);
    const double settled = window.settled == window.begin ? begin : read(window.settled);
    read_ = read(read_at_ = window.end);
    const auto since = [&](double moment, double joules) {
      return Energy{.measured = read_ - joules + world_.host * gpus * (window.end - moment),
                    .gpus = read_ - joules};
    };
    window.energy = since(window.begin, begin);
    window.settled_energy = since(window.settled, settled);
  }

  double read(double moment) {
    const double age = std::uniform_real_distribution(0.0, 0.1)(random_);
    return interpolated(moments_, counter_, moment - age);
  }

  const World& world_;
  std::minstd_rand random_;
  Controller controller_;
  StepLog log_;
  std::deque<Job::Step> untold_;
  Depths held_;
  bool paused_ = false;
  std::vector<double> moments_, counter_;
  double read_ = 0, read_at_ = -1;
};

}  // namespace parajoule::saving::replay

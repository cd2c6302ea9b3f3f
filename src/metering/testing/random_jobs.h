#pragma once

// Draws trainings of the kinds that `--save-energy` meets.

#include <array>
#include <cmath>
#include <cstdint>
#include <random>
#include <string_view>

#include "metering/testing/replayed_world.h"

namespace parajoule::saving::replay {

enum class Kind : std::uint8_t {
  steady,
  noisy,
  slow_rank,
  change,
  random_lengths,
  sorted_lengths,
  generation,
  generation_and_updates,
  heavy_evaluations,
  loader,
  restarts,
};

inline constexpr std::array<std::string_view, 11> kind_names{"steady",
                                                             "noisy",
                                                             "slow rank",
                                                             "change",
                                                             "random lengths",
                                                             "sorted lengths",
                                                             "generation",
                                                             "generation, updates",
                                                             "heavy evaluations",
                                                             "loader",
                                                             "restarts"};

class RandomJob {
 public:
  /// Both curves are of one device. The second is that of the other work of some kinds.
  RandomJob(Kind kind, const Curve& curve, const Curve& other, std::uint32_t seed) : random_(seed) {
    scenario = {.curves = {curve}, .step = log_uniform(0.1, 30), .seed = seed};
    scenario.evaluation.every = std::max(log_uniform(300, 1800), 20 * scenario.step);
    scenario.evaluation.seconds = scenario.evaluation.every * uniform(0.01, 0.08);
    scenario.tells_late = uniform(0, 1) < 0.25;
    const bool is_other_lighter = other.powers[0] < curve.powers[0];
    const Curve &lighter = is_other_lighter ? other : curve,
                &heavier = is_other_lighter ? curve : other;
    switch (kind) {
      case Kind::steady:
        break;
      case Kind::noisy:
        scenario.noisy = true;
        break;
      case Kind::slow_rank:
        scenario.slow_rank = 1.2;
        break;
      case Kind::change:
        scenario.curves.push_back(other);
        break;
      case Kind::random_lengths:
        vary_lengths(uniform(0.05, 0.2), 1);
        break;
      case Kind::sorted_lengths:
        vary_lengths(uniform(0.2, 0.6), whole(20, 50));
        break;
      case Kind::generation:
        generate(1, lighter, heavier);
        break;
      case Kind::generation_and_updates:
        generate(whole(2, 8), lighter, heavier);
        break;
      case Kind::heavy_evaluations:
        evaluate_heavily(lighter, heavier);
        break;
      case Kind::loader:
        scenario.loader = {uniform(0.8, 1.5), whole(2, 8)};
        break;
      case Kind::restarts:
        scenario.restarts = {log_uniform(600, 3600), log_uniform(20, 180)};
        break;
    }
    scenario.evaluation.is_told = uniform(0, 1) < 0.75;
  }

  Scenario scenario;

 private:
  double uniform(double low, double high) {
    return std::uniform_real_distribution(low, high)(random_);
  }
  double log_uniform(double low, double high) {
    return std::exp(uniform(std::log(low), std::log(high)));
  }
  std::size_t whole(double low, double high) { return std::size_t(uniform(low, high + 1)); }

  /// A third of the jobs tell no tokens, as those with sound or pictures of many sizes.
  void vary_lengths(double spread, std::size_t sorted) {
    scenario.lengths = {.spread = spread,
                        .sorted = sorted,
                        .are_shared = uniform(0, 1) < 0.5,
                        .are_told = uniform(0, 1) < 2.0 / 3,
                        .attention = uniform(0, 0.3)};
  }

  void generate(std::size_t updates, const Curve& lighter, const Curve& heavier) {
    vary_lengths(uniform(0, 0.15), 1);
    scenario.curves = {heavier};
    scenario.generation = {.share = log_uniform(0.5, 4), .updates = updates, .curve = lighter};
    if (uniform(0, 1) < 0.5)
      scenario.generation.curve = flat_curve(std::min(0.4, lighter.powers[0]));
    scenario.step /= 1 + scenario.generation.share;
  }

  void evaluate_heavily(const Curve& lighter, const Curve& heavier) {
    scenario.curves = {uniform(0, 1) < 0.25 ? flat_curve(std::min(0.4, lighter.powers[0]))
                                            : lighter};
    const double every = std::max(log_uniform(20, 600), 10 * scenario.step);
    scenario.evaluation = {every, every * uniform(0.1, 0.4), heavier};
  }

  std::mt19937 random_;
};

}  // namespace parajoule::saving::replay

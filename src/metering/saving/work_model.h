#pragma once

// Predicts how much work a step is from what no power limit changes: its size, and its place in a
// cycle of the job, such as a generation and four updates, or an epoch and its evaluation.
//
//   work = scale * exp(slope x + bend x^2) * factor[number mod cycle]      x = log(size) - centre
//
// A model is fitted before the windows that use it. So a poor one adds noise to a comparison, and
// no bias.

#include <cstddef>
#include <span>
#include <vector>

#include "metering/saving/rank_steps.h"
namespace parajoule::saving {

class WorkModel {
 public:
  /// Returns the model of these successive steps, in the units of this one. A `period` above 1 is
  /// the cycle.
  WorkModel refitted(std::span<const NodeStep> steps, std::size_t period) const;

  double work(const NodeStep& step) const;
  std::size_t cycle() const { return factors_.size(); }

  /// The relative scatter of a cycle's time that the model leaves.
  double noise() const { return noise_; }
  /// These four leave out pauses, and waits for data.
  double longest_step() const { return longest_step_; }
  double longest_step(double size) const;  ///< of that size, at any place in the cycle
  double cycle_seconds() const { return cycle_seconds_; }
  double seconds_per_work() const { return seconds_per_work_; }

 private:
  struct SizeCurve {
    double centre = 0, lowest = 0, highest = 0;  ///< The bend ends beyond these values of x.
    double slope = 0, bend = 0;

    double log_work(double size) const;
  };

  void fit_curve(std::span<const NodeStep> steps);
  void fit_factors(std::span<const NodeStep> steps, std::size_t cycle);
  void describe(std::span<const NodeStep> steps);
  std::vector<double> residuals(std::span<const NodeStep> steps) const;

  double scale_ = 1;
  SizeCurve curve_;
  std::vector<double> factors_ = {1.0};  ///< Their mean is 1.
  double slowest_pace_ = 0;              ///< a step's seconds over what its size predicts
  double noise_ = 0, longest_step_ = 0, cycle_seconds_ = 0, seconds_per_work_ = 0;
};

}  // namespace parajoule::saving

#pragma once

// What the controller believes about the slowdown, also where single rounds are too noisy to tell.
//
// The fall in the GPUs' power is measured far more exactly than the change in time. The published
// curves are close to
//
//   log(1 + slowdown) = cost * squeeze      squeeze = g + 3 g^2      g = fall + 0.15 depth
//
// with a cost that depends on the workload. A Kalman filter follows that cost, and the seconds that
// it has added. It only steers: no claim rests on it.

#include <vector>

#include "metering/saving/ledger.h"

namespace parajoule::saving {

class SlowdownFilter {
 public:
  SlowdownFilter();

  /// Takes a round whose lowered windows had these depths.
  void add(const Round& round, const std::vector<double>& depths);

  /// The workload has changed. Its noise is taken to stay.
  void forget();

  /// Seconds, without pauses.
  Estimate added() const;

  /// The scatter of the rounds' slowdowns beyond their `noise_of`.
  double extra_noise() const;

  /// At the depths of the last round; the second is for a somewhat higher cost than is likely.
  double slowdown() const;
  double cautious_slowdown() const;

  /// The change of depth for each unit of slowdown on the way to this one, if the power falls as
  /// much as the limit.
  double depth_per_slowdown(double target) const;

 private:
  /// The scatter of a measurement beyond what was expected of it.
  struct ExtraNoise {
    double variance = 0;
    int count = 0;
    void add(double surprise, double expected_variance);
  };

  double squeeze() const;
  double cautious_cost() const;
  void follow_fall(const Round& round, double depth);
  void follow_cost(const Round& round);

  std::vector<double> depths_;
  double depth_ = 0;  ///< their mean
  double fall_ = 0, fall_variance_ = 0;
  double cost_ = 0, cost_variance_ = 0;
  double added_ = 0, added_variance_ = 0, covariance_ = 0;  ///< with the cost
  ExtraNoise power_noise_, time_noise_;
};

}  // namespace parajoule::saving

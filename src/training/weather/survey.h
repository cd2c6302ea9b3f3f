#pragma once

// What is in a series of states and what is missing, found by looking at each value once.

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/shape.h"

namespace parajoule::weather {

/// Of one variable. Values are those that are there.
struct Surveyed {
  std::int64_t absent = 0;        ///< steps at which it has no value at all
  std::int64_t in_part = 0;       ///< steps at which some values are missing
  std::int64_t marked = 0;        ///< values that the file marks as missing
  std::int64_t not_a_number = 0;  ///< values that are missing without a mark
  std::int64_t values = 0;        ///< of the training period, as all that follows
  double mean = 0;
  double deviation = 0;
  double least = 0;
  double most = 0;
};

/// Statistics are of the training period; what is missing is counted everywhere.
class Survey {
 public:
  /// For `steps` steps of states of this shape.
  Survey(const base::Shape& shape, std::int64_t steps);

  struct Plane {
    std::int64_t step = 0;
    std::size_t variable = 0;
    bool training = false;
    std::int64_t marked = 0;  ///< of its missing values
  };
  /// One variable at one step, (H,W); what is missing is no number.
  void add(const Plane& plane, std::span<const float> values);

  Surveyed of(std::size_t variable) const;

  /// (C,H,W): 0 for cells that lack a value at more than a tenth of the steps at which their
  /// variable is there, else 1.
  std::vector<float> mask() const;

  /// (C,H,W): the mean of the training period; where there is none, that of the variable.
  std::vector<float> climatology() const;

  /// Whether some variable has no value at this step.
  bool absent(std::int64_t step) const { return steps_[std::size_t(step)] == Step::absent; }
  /// Whether none is missing at this step, not even in cells that are masked.
  bool complete(std::int64_t step) const { return steps_[std::size_t(step)] == Step::complete; }

 private:
  enum class Step : std::uint8_t { complete, in_part, absent };

  /// Sums of what lies above `pivot`, the first value, which keeps them exact.
  struct Sums {
    Surveyed counted;
    double pivot = 0;
    double above = 0;
    double squares = 0;
  };

  void add_training(const Plane& plane, std::span<const float> values);

  std::size_t cells_;  // of a plane
  std::vector<Sums> sums_;
  std::vector<std::int32_t> missing_;   // (C,H,W)
  std::vector<std::int32_t> training_;  // (C,H,W): values
  std::vector<double> above_;           // (C,H,W): their sums above the pivot
  std::vector<std::int64_t> seen_;      // by variable: steps at which it is there
  std::vector<Step> steps_;
};

}  // namespace parajoule::weather

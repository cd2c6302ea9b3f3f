#pragma once

// The task of forecasting fields, one step after the other.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "training/nn/constant.h"
#include "training/nn/task.h"

namespace parajoule::nn {

/// What is known of the fields (C,H,W) that are forecast. They are normalised.
struct Fields {
  struct Variable {
    std::string name;       ///< z500
    std::string unit = {};  ///< of the deviation
    double deviation = 1;   ///< a normalised value times this is one in its unit
  };
  std::vector<Variable> variables;  ///< C
  std::vector<double> latitudes;    ///< H, degrees
  std::int64_t width = 1;           ///< W
  std::vector<float> mask;          ///< (C,H,W), 1 where there are values, else 0
  std::vector<float> climatology;   ///< (C,H,W)
};

/// How good a forecast of one field is, beside what costs nothing. Cells count by the cosine of
/// their latitude; those without values do not. RMSE is in the unit of the variable.
struct Skill {
  double rmse = 0;
  double persistence_rmse = 0;  ///< of the fields that the forecast began with
  double climatology_rmse = 0;
  /// Anomaly correlation: of the differences from the climatology, not centred; NaN without any.
  /// That of the climatology itself is none.
  double acc = 0;
  double persistence_acc = 0;
};

/// Of the variable `c`: fields (C,H,W) of one sample.
struct Judged {
  const float* forecast;
  const float* truth;
  const float* begin;
};
Skill skill(const Fields& fields, std::size_t c, const Judged& judged);

/// The same by tensor operations, so that only a few sums leave a GPU.
class TensorSkills {
 public:
  /// `fields` must outlive it.
  explicit TensorSkills(const Fields& fields);
  /// The skill of each variable, from float32 fields (C,H,W) of one sample.
  std::vector<Skill> operator()(const Judgement& sample) const;

 private:
  const Fields& fields_;
  Constant mask_, climatology_;  ///< (C,H,W)
  Constant weights_;             ///< (H)
};

/// Inputs (B, C, H, W); targets and outputs (B, steps x C, H, W): the next states in turn. The net
/// is applied once a step, each time to what it gave before, and cells without values stay 0.
///
/// The loss of a sample is the relative L2 norm over all its fields, added up over the steps:
///   sum_s |forecast_s - truth_s| / |truth_s|
/// Metrics are the loss and, of the first step, so that they can be compared whatever `steps` is,
/// persistence_ratio (the mean over the variables of RMSE / RMSE of persistence) and for each
/// variable the means over the samples: rmse_NAME, persistence_rmse_NAME, climatology_rmse_NAME,
/// acc_NAME and persistence_acc_NAME.
std::unique_ptr<Task> forecast(Fields fields, std::int64_t steps);

}  // namespace parajoule::nn

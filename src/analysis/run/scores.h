#pragma once

// Is the model as good? A training's scores, such as its validation loss, against its work.

#include <array>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "analysis/run/work.h"
#include "analysis/statistics/moments.h"

namespace parajoule::run {

/// A value as its attempt has it. The shares of the attempt's work that were done by then hold for
/// all ranks, also if only a sample of the nodes was read.
struct AttemptScore {
  std::string name;
  double value;
  double share_of_steps = 0, share_of_samples = 0;
};

/// A value, with the work that the model had been trained on by then.
struct ScorePoint {
  double steps = 0;
  double samples = 0;  ///< 0 if unknown
  double tokens = 0;   ///< without padding, in proportion to the attempt's samples; 0 if unknown
  double value = 0;    ///< It may be NaN or infinite.

  double work(WorkUnit unit) const;
};

struct ScoreSeries {
  /// The program's own text. The trainer's are such as `validation_loss` and
  /// `validation_top1_error_percent`.
  std::string name;
  std::vector<ScorePoint> points = {};  ///< at least one, by strictly growing steps
};

/// The scores of a job, in the order in which their names first came.
using Scores = std::vector<ScoreSeries>;

/// A score of two versions after equal work.
struct ScoreComparison {
  struct Side {
    statistics::Sample values = {};  ///< of the runs that have the score
    bool is_interpolated = false;    ///< Some run was evaluated only before and after that work.
  };

  std::string name;
  WorkUnit unit;
  /// The most that all runs were evaluated after. It is missing, and `sides` are empty, if that is
  /// before the first evaluation of some run's trained model.
  std::optional<double> work = {};
  std::array<Side, 2> sides = {};
  /// Half of Welch's 95 % interval of `difference`; it needs finite values, and repeats of both.
  std::optional<double> half_width = {};

  double difference() const { return sides[1].values.mean - sides[0].values.mean; }
};

/// Compares each score that both versions have. The spans have the scores of each run.
std::vector<ScoreComparison> compare_scores(std::span<const Scores> first,
                                            std::span<const Scores> second, WorkUnit unit);

}  // namespace parajoule::run

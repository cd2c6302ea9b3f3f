#pragma once

// What `parajoule plan` would have said of published runs, from the small ones among them.

#include <filesystem>
#include <string>
#include <vector>

#include "analysis/predict/plan/model.h"

namespace parajoule::bench {

/// A number that was predicted, and then measured.
struct Told {
  std::string task;
  std::string kind;  ///< time, energy, power
  std::string run;
  plan::Value predicted;
  double measured;
  double guessed;  ///< from the same pilot runs, without a model
};

/// All tasks. `folder`: `published/`.
std::vector<Told> told_of_published_runs(const std::filesystem::path& folder);

/// Of all numbers of one task and kind.
struct Summary {
  std::string task;
  std::string kind;
  std::size_t runs = 0;
  double median = 0;        ///< error in percent
  double nine_in_ten = 0;   ///< the same
  double covered = 0;       ///< percent of the intervals
  double width = 0;         ///< their mean, in percent of the prediction
  double guess_median = 0;  ///< error of the guess in percent
  double guess_nine_in_ten = 0;
};
std::vector<Summary> summaries(const std::vector<Told>& all);

/// Steps of the published ResNet-50 on a V100, with and without power caps, as pilot runs.
plan::Pilots v100_pilots(const std::filesystem::path& folder);

}  // namespace parajoule::bench

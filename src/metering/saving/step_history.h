#pragma once

// A node's recent steps, with the model of their work that is fitted to them.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "metering/saving/rank_steps.h"
#include "metering/saving/work_model.h"

namespace parajoule::saving {

class StepHistory {
 public:
  void add(NodeStep step);

  std::size_t size() const { return steps_.size(); }
  const NodeStep& operator[](std::size_t place) const { return steps_[place]; }
  const NodeStep& last() const { return steps_.back(); }
  /// The place of the first step that ends at that moment or later.
  std::size_t first_after(double moment) const;
  /// The work of the steps after the first place, up to the second.
  double work(std::size_t after, std::size_t until) const { return work_[until] - work_[after]; }

  const WorkModel& model() const { return model_; }
  /// Whether enough steps are new for another fit.
  bool has_aged() const;
  WorkModel refitted(std::size_t period) const;
  void adopt(WorkModel model);

  /// Drops steps that no fit needs, and that end before that moment. Later places change.
  void forget_before(double moment, std::size_t period);

 private:
  std::vector<NodeStep> steps_;
  std::vector<double> work_;  ///< up to each step
  WorkModel model_;
  std::int64_t fitted_until_ = 0;  ///< the number of a step
};

}  // namespace parajoule::saving

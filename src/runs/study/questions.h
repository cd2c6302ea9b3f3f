#pragma once

// Which of a study's points the program that trains has to be asked about.

#include <cstddef>
#include <vector>

#include "runs/study/plan.h"
#include "runs/study/settings.h"

namespace parajoule::study {

/// Points that differ by their seed alone are possible alike: they are asked about once. Those that
/// are refused already are not asked about.
class Questions {
 public:
  explicit Questions(const std::vector<Point>& points);

  /// In the order of the points, which have to outlive this.
  const std::vector<const Point*>& open() const { return open_; }

  /// What the answers to the open questions say of each point.
  std::vector<Examined> all(const std::vector<Examined>& answers) const;

 private:
  const std::vector<Point>& points_;
  std::vector<const Point*> open_;
  std::vector<std::size_t> of_point_;  ///< its question
};

}  // namespace parajoule::study

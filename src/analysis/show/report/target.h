#pragma once

// The time and energy that each configuration needs to reach a target error or loss.

#include <optional>
#include <string>
#include <vector>

#include "analysis/show/report/study_page.h"

namespace parajoule::report {

bool reaches(const Evaluation& evaluation, const Target& target);

/// The runs of one configuration, counted up to their first evaluation that reached the target.
struct Attempts {
  std::string name;
  Point point;
  std::vector<Evaluation> reached = {};  ///< one for each run that got there

  bool always() const { return std::ssize(reached) == point.repeats; }
  /// Over the runs that reached the target; none if there are none, or if they lack the number.
  std::optional<Sample> sample(double Evaluation::* number) const;
};

struct CostToTarget {
  Target target;
  std::string error_name;  ///< with its unit
  std::string origin;      ///< a sentence that says where the target comes from
  bool asked = false;      ///< a flag or an experiment has a target, so the page begins with it
  std::vector<Attempts> all = {};

  /// "a top-1 error of 22 %", "a loss of 0.5"
  std::string text(const Target& values) const;
};

/// The target is that of the request, else the one that all runs have, else the lowest error that
/// all reached. None if no run has evaluations of it.
std::optional<CostToTarget> cost_to_target(const Request& request);

/// Who reached the target, how often, at what cost, and how sure the order is.
std::vector<std::string> target_answer(const CostToTarget& cost, const Request& request);

struct CurveAxis {
  std::string name;
  std::string unit;
  double Evaluation::* number;
  double factor;
};

/// Time and energy, in the page's units.
std::vector<CurveAxis> curve_axes(const Units& units);

/// A run's evaluations as a line without a name.
Curve learning_curve(const std::vector<Evaluation>& run, const CurveAxis& x,
                     double Evaluation::* y);

/// The table, and the error or loss against time and against energy.
void add_target(const CostToTarget& cost, const Request& request, Section& section);

}  // namespace parajoule::report

#pragma once

// What the runs of a page have in common, which decides what can be said of them together.

#include <string>
#include <vector>

#include "analysis/report/comparison.h"
#include "analysis/report/point.h"

namespace parajoule::report {

struct Relation {
  /// One series each way of doing the same work: one can be set against another.
  bool comparable = false;
  /// Most runs are of series whose configurations differ in devices, batch or data: a study, in
  /// which lines and models may be looked for.
  bool scaled = false;
};
Relation relation_of(const std::vector<Point>& points);

/// The names of the series without what they all begin with: `x` of `resnet, strategy x` beside
/// `resnet, strategy y`.
std::vector<std::string> short_names(const std::vector<Series>& all);

/// Two series, or two runs of whatever configuration. Where hardware differs, the interval of an
/// energy includes the bias of both kinds of sensors.
Comparison compared(const Series& first, const Series& second, std::string_view quantity);

/// "a GPU" on GPUs, "a rank" on processors, "a device" where that is not known: what a device hour
/// is called.
std::string name_of_device(const std::vector<Point>& points);

}  // namespace parajoule::report

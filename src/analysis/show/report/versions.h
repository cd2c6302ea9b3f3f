#pragma once

// The one job, or the two versions of a job, that a page shows in detail.

#include <array>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/show/report/digest.h"

namespace parajoule::report {

struct Request;

inline constexpr std::size_t most_versions = 2;

/// The runs of a configuration. They point into the request.
using Repeats = std::vector<const RunDigest*>;

/// It is empty unless all runs of the point are trainings or measured commands.
Repeats repeats_of(const Point& point, const Request& request);

/// The mean "cost" or "carbon"; none unless each run has it.
std::optional<summary::Converted> mean_amount(const Repeats& runs, std::string_view what,
                                              energy::Label label);

struct WorkUnit {
  std::string name;  ///< "sample"
  double RunDigest::*count;
};

/// It is 0 unless each run knows the count.
double mean_count(const Repeats& runs, double RunDigest::*count);

/// The finest unit in which all runs know their work, if that differs between the configurations by
/// over 1 %.
std::optional<WorkUnit> unit_of_unequal_work(std::span<const Repeats> configurations);

struct Version {
  std::string name;
  Point point;
  Repeats runs;
  std::shared_ptr<const run::Run> first;
  /// This is `first` with the mean totals, time and activities of all runs, each with all its
  /// generations.
  std::shared_ptr<const run::Run> mean;
};

/// There are none unless the request has one configuration, or two that can be compared.
std::vector<Version> versions_of(const Request& request);

}  // namespace parajoule::report

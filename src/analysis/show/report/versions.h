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
Repeats repeats_of(const Point& point, std::span<const RunDigest> digests);
Repeats repeats_of(const Point& point, const Request& request);

/// It is empty unless each run has trained.
std::vector<run::Work> work_of(const Repeats& runs);

/// The mean "cost" or "carbon"; none unless each run has it.
std::optional<summary::Converted> mean_amount(const Repeats& runs, std::string_view what,
                                              energy::Label label);

struct Version {
  std::string name;
  Point point;
  Repeats runs;
  std::shared_ptr<const run::Run> first;
  /// This is `first` with the mean totals, time and activities of all runs, each with all its
  /// generations.
  std::shared_ptr<const run::Run> mean;
};

/// The energy of a unit of work, as in the summary of a run.
struct UnitCost {
  run::WorkUnit unit;
  std::string text;  ///< "2.45 ± 0.12 mJ"
};
/// There is none unless all runs have trained, and have an energy.
std::optional<UnitCost> unit_cost_of(const Version& version);

/// There are none unless the request has one configuration, or two that can be compared.
std::vector<Version> versions_of(const Request& request);

}  // namespace parajoule::report

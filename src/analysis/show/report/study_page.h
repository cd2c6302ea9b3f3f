#pragma once

// The page of a study: every question with its table, figure and answer.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "analysis/show/report/comparison.h"
#include "analysis/show/report/page.h"
#include "analysis/show/report/predicted.h"
#include "analysis/show/report/profile.h"
#include "analysis/show/report/published.h"
#include "analysis/show/report/ranks.h"
#include "analysis/show/report/saved_run.h"
#include "analysis/show/report/simulated_run.h"
#include "analysis/show/report/terms.h"
#include "analysis/show/report/units.h"
#include "analysis/show/report/versions.h"

namespace parajoule::report {

// What the runs of a page have in common, which decides what can be said of them together.

struct Relation {
  /// One series each way of doing the same work: one can be set against another.
  bool comparable = false;
  /// Most runs are of series whose configurations differ in devices, batch or data: a study, in
  /// which lines and models may be looked for.
  bool scaled = false;
};
Relation relation_of(const std::vector<Point>& points);

/// Whether both may be versions of one job, whose energies cover the same parts. Runs that end at a
/// target are not: they are compared by their cost to reach it.
bool may_be_versions(const Point& a, const Point& b);

/// The names of the series without what they all begin with: `x` of `resnet, method x` beside
/// `resnet, method y`.
std::vector<std::string> short_names(const std::vector<Series>& all);

/// Two series, or two runs of whatever configuration. Where hardware differs, the interval of an
/// energy includes the bias of both kinds of sensors.
Comparison compared(const Series& first, const Series& second, std::string_view quantity);

/// "a GPU" on GPUs, "a rank" on processors, "a device" where that is not known: what a device hour
/// is called.
std::string name_of_device(const std::vector<Point>& points);

/// What is assumed of a part that nobody metered, from the least to the most.
struct Band {
  double low;
  double high;
};

struct Assumptions {
  double devices_per_node = 4;   ///< of a file that does not say
  Band node_watts{0, 110};       ///< network, board, disks, fans: of a node, while the run goes on
  Band supply_loss{0.04, 0.10};  ///< of the power supplies, relative to what they give
  Band cooling{1.05, 1.5};       ///< power usage effectiveness of the building
};

struct Request {
  std::vector<Point> points;                 ///< grouped
  std::vector<std::string> missing = {};     ///< what of the input could not be used
  std::vector<RunDigest> digests = {};       ///< of the trainings and commands in `points`
  std::vector<RunDigest> incomplete = {};    ///< interrupted, failed and resumed runs
  std::vector<Profiled> profiles = {};       ///< of some of them
  Predictions predictions = {};              ///< of some of them, too
  std::vector<RunStaleness> staleness = {};  ///< of the first run of some configurations
  std::vector<SimulatedRun> simulated = {};  ///< all runs of the page, or none
  std::vector<SavedRun> saved = {};
  std::vector<RunRanks> ranks = {};
  std::vector<Finding> findings = {};
  std::vector<Published> published = {};
  std::map<std::string, int> unfinished = {};  ///< trainings that are left out, by method
  Assumptions assumed = {};
  Target target = {};  ///< overrides that of the runs
  std::optional<run::JobLength> job_length = {};
  bool population = false;  ///< show deviations as the population's, under that name

  // What follows from these: `study_pages` fills it.
  Units units = {};
  Relation relation = {};
  std::vector<Version> versions = {};  ///< if the page is about one job
  std::string device = "device";       ///< what a device hour is an hour of: GPU, rank
  bool nodes_assumed = false;          ///< devices in a node are assumed for some points
};

/// In the request's units, and in those that fit its points.
Pages study_pages(Request request);

/// Adds the memory of GPUs below the table of all runs, for the `points` that have a peak.
/// `peak_bytes` has that of each run's fullest GPU, by the run's name in `Point::behind`.
void add_gpu_memory(const std::vector<Point>& points,
                    const std::map<std::string, double>& peak_bytes, Pages& pages);

}  // namespace parajoule::report

#pragma once

// Runs for a report: out of records, folders of records, and tables.

#include <filesystem>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "analysis/show/report/command_arguments.h"
#include "analysis/show/report/digest.h"
#include "analysis/show/report/join_logs.h"
#include "analysis/show/report/predicted.h"
#include "analysis/show/report/profile.h"
#include "analysis/show/report/published.h"
#include "analysis/show/report/ranks.h"
#include "analysis/show/report/saved_run.h"
#include "analysis/show/report/simulated_run.h"
#include "analysis/show/report/terms.h"
#include "base/tables/notation.h"

namespace parajoule::report {

struct ReportInput {
  /// Runs by what was wrong with them.
  using Causes = std::map<std::string, std::vector<std::string>>;

  tables::Notation notation = {};  ///< of tables
  std::vector<Point> rows = {};
  std::vector<RunDigest> digests = {};       ///< of the trainings and commands in `rows`
  std::vector<RunDigest> incomplete = {};    ///< of jobs that are unfinished, or resumed
  std::vector<Profiled> profiles = {};       ///< of the first run of some configurations
  std::vector<RunStaleness> staleness = {};  ///< likewise
  std::vector<SimulatedRun> simulated = {};  ///< none beside real runs, once it is complete
  std::vector<SavedRun> saved = {};
  std::vector<RunRanks> ranks = {};
  std::vector<Finding> findings = {};
  std::vector<Published> published = {};
  std::vector<std::filesystem::path> studies = {};
  std::vector<std::string> missing = {};  ///< lines of tables that could not be used
  Causes left_out = {};                   ///< runs that are in no row
  Causes lacking = {};                    ///< runs in a row that lacks a number
  int running = 0;                        ///< of those left out, runs that are going on
  Predictions predictions = {};           ///< of the records below

  /// Records by the ids of their runs, each once.
  using Records = std::map<std::string, std::filesystem::path>;
  Records planned = {};                  ///< of trainings that keep a prediction
  Records trainings = {};                ///< of all trainings that ended
  std::set<std::string> continued = {};  ///< ids of commands that count in their next attempt
  Records incomplete_records = {};
  Records rehearsals = {};  ///< of trainings

  std::map<std::string, std::map<std::string, std::string>> settings = {};  ///< by run
  std::map<std::string, Arguments> commands = {};     ///< that were measured, by run
  std::map<std::string, double> gpu_peak_bytes = {};  ///< of the fullest GPU, by run
  Logs logs = {};
  std::set<std::string> configurations = {};  ///< that a profile was looked for of
  std::set<std::string> counted = {};         ///< runs and tables: a copy is no repeat
  std::set<std::string> generations = {};     ///< earlier records of the jobs that are counted
  std::map<std::string, std::string> unfinished = {};  ///< methods of trainings left out, by run
};

/// What somebody could have set otherwise, of a run of ours. Ranks and local batch are left to
/// the columns, because servers and generations change them.
std::map<std::string, std::string> settings_of(const run::RunFacts& record);

/// A row for each label (measured, modelled, simulated) that the record has an energy of; one
/// without energy if there is none. A run of a sweep stands in each regime that the sweep names.
/// Leaves out a run that did not end as done, that was resumed, or that is there already. The last
/// record of an elastic run brings the earlier ones with it.
void add_record(const std::filesystem::path& file, ReportInput& input);

/// A record, a table of runs, a study, whatever they are called; or a folder: its records, and
/// those of its folders. Records that cannot be read are left out. Throws Error{input} for a path
/// that is not there or is none of these.
void add_path(const std::filesystem::path& path, ReportInput& input);

/// Reads the runs that were left out as interrupted, failed or resumed, once all paths are added.
/// They get rows of their own if no other run has one, or if they are one of two versions of a
/// training. Only in such a version do they count as repeats of each other.
void add_incomplete_runs(ReportInput& input);

/// The same for one side of a comparison: if no run has finished, the trainings that were stopped
/// get rows, as repeats.
void add_samples(ReportInput& input);

/// Once all runs are there. Rehearsals are left out if anything else is there. Keeps the rows of
/// one label where runs have several: what is measured before what is modelled before what is
/// simulated; tells which runs have none of it. Rows of tables stay. Logs of one job become one
/// row. Runs that look alike and differ in a setting, or in the command that was measured, become
/// variants of their series.
void complete(ReportInput& input);

/// The oldest comes first, as the names of records begin with the time.
std::vector<std::filesystem::path> by_start(const ReportInput::Records& records);

/// Takes a record off the list.
void forget(const std::string& record, ReportInput::Causes& causes);

/// A line for each cause, with the first runs it holds for.
std::vector<std::string> told(const ReportInput::Causes& causes);

}  // namespace parajoule::report

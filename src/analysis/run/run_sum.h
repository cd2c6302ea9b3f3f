#pragma once

// What lists and totals need of one record. An ended record stores it, because loading thousands
// of runs would take minutes. It has nothing of a job's other records, so sums can be added.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "analysis/run/run.h"
#include "metering/store/found_run.h"

namespace parajoule::run {

struct RunSum {
  struct Waste {
    std::string cause = {};    ///< as in `Finding`
    base::Joules saving = {};  ///< the most that removing it would save
  };
  struct Energy {
    energy::Label label = {};
    LabelTotal total = {};
    bool is_partial = false;
    std::vector<Waste> wastes = {};
  };

  std::string id = {}, name = {}, started_utc = {};
  store::Standing standing = {};
  bool is_silent = false;  ///< It runs elsewhere, and its record is not being written.
  bool is_simulated = false;
  std::string simulated_training = {};  ///< what was simulated, if it is of `train --machine`
  std::int64_t epochs = 0;
  /// That of the validation set, or of the last set that has one.
  std::optional<double> top1_error = {};
  base::Seconds wall{0};
  std::vector<Energy> energies = {};  ///< in the order of `labels`
  std::string missing_nodes = {};     ///< as in `Run`, of a job with several nodes
  Conversions conversions = {};
  /// The provenance. A text is empty if it is unknown.
  std::string user = {}, folder = {}, git_commit = {}, slurm_account = {};
  std::optional<std::string> continues = {};
  std::vector<std::string> merged_from = {};  ///< the ids of other runs that it contains

  /// Returns Slurm's account, or else the name of the folder.
  std::string project() const;
  /// Returns a word for the standing, or `silent` or `simulated`.
  std::string state() const;
};

/// How much of a record without a stored sum is read.
enum class SumDetail : std::uint8_t {
  totals,  ///< The sum has no wastes, and of many nodes no settings.
  whole,
};

/// Throws as `load_facts`.
RunSum load_run_sum(const store::FoundRun& found, SumDetail detail);

/// Returns the sum of a whole run for `store::Amendment`, or nothing if it may still change. The
/// earlier records of its job are left out.
std::string run_sum_data(Run run);

}  // namespace parajoule::run

#pragma once

// From an experiment file and the command line to a rehearsal.

#include <optional>
#include <string>
#include <vector>

#include "analysis/simulate/experiment.h"
#include "runs/experiment/wishes.h"

namespace parajoule::cli {

/// What a person asked for.
struct RehearsalRequest {
  std::string experiment;                   ///< a file; empty: all keys have their defaults
  std::string machine;                      ///< a file, or the name of an installed one
  std::optional<std::string> profile = {};  ///< a file; none: the one that is called like the model
  std::vector<std::string> set = {};
  std::optional<int> ranks = {};
  std::optional<std::int64_t> steps = {};   ///< none: those of the experiment, or a few
  std::int64_t samples = 0;                 ///< in the whole training set; 0: not said
  std::optional<double> pass_seconds = {};  ///< measured: of one batch, forward and backward
  std::optional<double> load_seconds = {};  ///< measured: of one batch, by a rank's loader
  int prefetch = 2;                         ///< batches that a loader is ahead at most
  bool expand = false;                      ///< sums run their messages
};

/// The files of a request, read once. All functions throw Error{usage} or Error{input} in one line.
class RehearsalFiles {
 public:
  explicit RehearsalFiles(const RehearsalRequest& request);

  const layout::Profile& profile() const { return profile_; }
  /// The experiment, with what the command line changes.
  const std::vector<experiment::Wish>& wishes() const { return wishes_; }

  /// The times on the command line are for `timed_batch`, or else for the local batch.
  simulate::Experiment simulated(const std::vector<experiment::Wish>& wishes,
                                 std::optional<std::int64_t> timed_batch = {}) const;
  /// The same for another method than that of `given`, whose batch the measured times are for. It
  /// also refuses what only training would.
  simulate::Experiment variant(const simulate::Experiment& given,
                               const std::vector<experiment::Wish>& wishes) const;

 private:
  void use_times(simulate::Experiment& result, const std::string& data_set,
                 std::int64_t timed_batch) const;

  const RehearsalRequest& request_;
  std::vector<experiment::Wish> wishes_;
  simulate::Machine machine_;
  layout::Profile profile_;
};

}  // namespace parajoule::cli

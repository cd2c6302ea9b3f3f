#pragma once

// What cost a run energy without training anything, and what would help.

#include <optional>
#include <string>
#include <vector>

#include "analysis/run/run.h"

namespace parajoule::run {

/// A cause must take this share of the loop's time to be a finding.
inline constexpr double least_share = 0.05;
/// In a shorter loop of a PyTorch program, the shares of the phases are mostly chance.
inline constexpr base::Seconds shortest_loop{1};

struct Finding {
  std::string cause;            ///< its key in JSON and CSV, such as "evaluation"
  std::string title;            ///< the cause with its ranks: "evaluation on rank 0"
  std::vector<int> ranks = {};  ///< those that cause it; empty if none stands out
  std::string evidence = {};    ///< Like the remedy, it has no capital and no full stop.
  std::string remedy = {};      ///< empty if nothing is known to help
  /// Its part of all ranks' time in the loop, with the waiting that it causes.
  std::optional<double> share = {};
  /// The most that removing the cause would save; none if that is unknown.
  std::optional<Cost> saving = {};
  bool is_of_job = false;  ///< It covers all attempts in `Run::job`, and its saving has wall time.
  /// A finding without a saving is ranked as if it took this share of the loop.
  std::optional<double> assumed_share = {};
  bool comes_once =
      false;  ///< Its share shrinks in a longer job, so it is ranked after the others.

  /// Whether it only tells where time goes, without evidence that the time is wasted.
  bool is_fact() const { return remedy.empty(); }
};

/// Returns the part of `diagnose` that is about start-ups, stalls and lost work.
std::vector<Finding> job_findings(const Run& run);

/// Returns the findings in the order of their saving. A test over repeated runs asks for the small
/// ones too, with a `least` share of 0.
std::vector<Finding> diagnose(const Run& run, double least = least_share);

/// Returns the topics in which `diagnose` could have found something in a PyTorch program.
std::string examined_text(const Run& run);
/// Returns the share of a program's loop in which no waste could be seen: "93 % in the passes".
std::string unjudged_text(const Run& run);
/// Returns the costliest classes of layers in a program's forward pass, with their shares.
std::string modules_text(const Run& run);
/// Returns the costliest lines of a program's start, with their times.
std::string start_lines_text(const Run& run);

}  // namespace parajoule::run

#pragma once

// Did a change save energy? Every output that compares two versions of a training shows this.

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "analysis/run/projection.h"
#include "analysis/run/scores.h"
#include "analysis/run/work.h"

namespace parajoule::run {

/// The runs of one version of a job.
struct VersionRuns {
  std::vector<Work> runs;  ///< at least one
  /// The relative error that its energies share, and the other version's do not, at 95 %.
  double bias = 0;
  std::vector<Scores> scores = {};  ///< of each run
};

/// The second version against the first.
struct Change {
  struct Interval {
    double low, high;
  };

  double first = 0, second = 0;  ///< joules or seconds
  double percent = 0;
  std::optional<Interval> interval = {};  ///< of `percent`, at 95 %

  bool excludes_zero() const { return interval && (interval->low > 0 || interval->high < 0); }
};

/// A part of the change in energy. The points of all causes add up to `Change::percent`.
struct Cause {
  std::string_view key, title;
  double points = 0;
};

/// A kind of pause that did not recur in some run of a version.
struct UnseenPause {
  Activity activity;
  std::size_t version;  ///< 0 or 1
  double steps;         ///< of that run
  /// The run ended before the pause was due in others. So no run's pauses of this kind count.
  bool is_left_out;
};

struct Verdict {
  energy::Label label;
  WorkUnit unit;
  std::array<int, 2> runs = {};
  std::array<double, 2> work = {};      ///< of a mean run
  std::optional<double> job_work = {};  ///< of the whole job, if its length was given
  /// These compare whole jobs, or without `job_work` the recurring costs of one unit.
  Change energy = {}, time = {};
  std::vector<Cause> causes = {};     ///< The largest comes first.
  std::array<Cost, 2> per_unit = {};  ///< the means of `Work::cost_per`
  std::array<Cost, 2> once = {};      ///< the means of `Work::once`
  /// These are the versions' runs, with the pauses and the compilation that count as recurring.
  std::array<std::vector<Work>, 2> counted = {};
  std::vector<UnseenPause> unseen = {};
  std::vector<Activity> never_seen = {};  ///< as `pauses_never_seen` gives them for the whole job
  /// The versions whose unknown padding may be why their samples have other numbers of tokens.
  std::array<bool, 2> may_hide_padding = {};
  bool has_bias = false;  ///< The interval of the energy includes `VersionRuns::bias`.
  std::vector<ScoreComparison> scores = {};
  std::array<bool, 2> has_scores = {};

  /// Whether the intervals cover the scatter between runs. Otherwise they lack it for a version.
  bool is_repeated() const { return runs[0] > 1 && runs[1] > 1; }
  /// Whether the energies differ by more than chance.
  bool is_certain() const { return is_repeated() && energy.excludes_zero(); }
};

/// Compares the means of the versions, with Welch's interval of the logarithm of their ratio. There
/// is no verdict if a run lacks recurring energy of this label. The `length` is that of the first
/// version; throws as `work_in`.
std::optional<Verdict> verdict_on(VersionRuns first, VersionRuns second, energy::Label label,
                                  const std::optional<JobLength>& length = {});

}  // namespace parajoule::run

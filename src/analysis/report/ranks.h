#pragma once

// Where each rank ran, how fast it worked, in which stage, and how stale its gradients were. A rank
// is judged by its own time per sample, because how long it waits depends on the method and the
// network.

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "metering/store/rows.h"

namespace parajoule::report {

/// A stage of a pipeline. Times are means over its replicas, and energies are sums.
struct StageUse {
  std::string blocks, ranks;  ///< "3-5"
  base::Seconds forward{0}, backward{0}, bubble{0};
  std::optional<double> peak_bytes = {};  ///< of its largest rank
  bool metered = true;                    ///< The energy of all its ranks is known.
  base::Joules energy = {};               ///< of the whole run, with the bubble
  base::Joules bubble_energy = {};
};

struct RunStages {
  std::vector<StageUse> stages = {};
  std::string label = {};               ///< of the energies; empty without any
  std::vector<std::string> notes = {};  ///< how the numbers are attributed
  std::string bubble = {};              ///< a sentence on its energy, if that is known
};

struct RankWork {
  int rank = 0;
  std::string host = {};     ///< empty if unknown
  std::string network = {};  ///< of its host
  bool server = false;
  double samples = 0;
  std::optional<double> sent_bytes = {};
  std::optional<double> speed = {};  ///< samples per second, as `speeds = "auto"` measured them
  /// Its own seconds per sample in up to ten blocks of its steps, without the first step.
  std::vector<double> blocks = {};
  std::optional<int> stage = {};  ///< its first one in a pipeline
};

/// The ranks of one record.
struct RunRanks {
  std::string run;  ///< "resnet50 (abcdefgh)"
  std::vector<RankWork> ranks;
  int generation = 1;
  std::string transport = {};
  bool per_step = false;                      ///< samples are unknown, so each step counts as one
  std::vector<std::string> other_hosts = {};  ///< whose ranks are unknown
  bool hosts_share_a_machine = false;         ///< as containers do
  RunStages stages = {};
};

/// Whether a rank works on its own batch in this phase: loading, both passes, the update.
bool is_own_work(const store::Phase& phase);

/// Samples, traffic and blocks of each rank that has steps.
std::map<int, RankWork> work_by_rank(std::span<const store::Phase> phases,
                                     std::span<const store::Step> steps);

struct SlowRank {
  int rank;
  std::string host;
  double factor;  ///< its time per sample over that of the median rank
};

/// The ranks that need over 20 % longer per sample than the median rank (of two, the faster one),
/// in most repeats of a configuration and by a one-sided t-test over their blocks. The level is 5 %
/// for all ranks of so many `configurations` together (Bonferroni). In a pipeline, the median is
/// that of the rank's stage.
std::vector<SlowRank> slow_ranks(std::span<const RunRanks* const> repeats, int configurations);

/// Staleness is counted in changes of the weights by other ranks, between a gradient's snapshot and
/// its update.
struct RankStaleness {
  int rank = 0;
  std::optional<double> mean = {};  ///< none if all its gradients were dropped
  std::optional<double> most = {};
  std::optional<double> lead = {};     ///< with a server: steps ahead of the slowest rank, at most
  std::optional<double> dropped = {};  ///< its gradients that a server did not use
};

struct RunStaleness {
  std::string run;                   ///< "resnet50 (abcdefgh)"
  std::vector<RankStaleness> ranks;  ///< in their order; at least one
};

}  // namespace parajoule::report

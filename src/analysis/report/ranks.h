#pragma once

// Where each rank ran and how fast it worked. A rank is judged by its own time per sample, because
// how long it waits depends on the method and the network.

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "analysis/report/stages.h"
#include "metering/store/rows.h"

namespace parajoule::report {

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

}  // namespace parajoule::report

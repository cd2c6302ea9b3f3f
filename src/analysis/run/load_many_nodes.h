#pragma once

// A run of many nodes, as a fold over their sums. Totals, counts and spreads are those of all
// nodes. Only a sample of them is read in detail, so memory and time hardly depend on the job's
// length.

#include <filesystem>
#include <optional>
#include <vector>

#include "analysis/run/loading.h"
#include "analysis/run/node_sum.h"

namespace parajoule::run {

class ManyNodes {
 public:
  /// There is none for a run of few nodes, for one file, or if parts share a node's meters. Parts
  /// that cannot be read, or are of another run, are left out with a warning.
  static std::optional<ManyNodes> of(const std::filesystem::path& file);

  RunFacts facts() const;
  /// Reads the nodes in detail, one at a time.
  void each_node(const std::function<void(const Node&)>& visit) const;

  /// The run has its header and standing, the accounts of the nodes, and the span and totals of
  /// `whole`.
  Run totals() &&;

  /// These return none if a sample cannot stand for the run.
  std::optional<Run> sampled_run() &&;
  std::optional<LiveRun> live_run() &&;

 private:
  struct AttemptCount {
    int ranks = 0;
    std::int64_t steps = 0, samples = 0, tokens = 0, passes = 0;
  };

  ManyNodes() = default;

  int leave_out_foreign_parts(std::vector<std::string>& warnings);
  const RankSum& sum_of(const measure::TrainingRank& rank) const;
  std::span<const measure::TrainingRank> ranks_of(int attempt) const;
  std::vector<AttemptCount> count_attempts() const;
  std::vector<std::size_t> choose_sample(std::size_t size) const;
  store::Reader open_sample(std::span<const std::size_t> sample) const;
  void add_other_nodes(std::span<const std::size_t> sample, Run& run);
  void add_warnings(Run& run) const;
  void add_paces(Run& run) const;
  void add_standstill(Run& run) const;
  bool count_all_ranks(Run& run) const;
  std::optional<Run> run_of_sample(const store::Reader& record, std::span<const std::size_t> sample,
                                   Basis basis);
  base::Seconds age() const;

  std::filesystem::path file_;
  std::vector<measure::PartFacts> parts_;
  std::vector<NodeSum> sums_;  ///< without their `part`
  measure::Lineup lineup_;
  std::vector<measure::TrainingRank> ranks_;  ///< of `ranks_in_attempts`
  std::vector<int> node_numbers_;             ///< in the run, one for each part
  measure::PerStep given_;
};

}  // namespace parajoule::run

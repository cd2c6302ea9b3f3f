#pragma once

// The training that a PyTorch program did in a command, by phase: for `measure --torch`.

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "metering/energy/account.h"
#include "metering/store/rows.h"

namespace parajoule::measure {

/// The time of the loop that is in none of `store::phases`.
inline constexpr std::string_view other_phase = "other";

/// The time of a command before a rank's first phase, and after its last.
inline constexpr std::string_view start_phase = "start";
inline constexpr std::string_view end_phase = "end";

inline constexpr std::string_view waiting_phase = "exposed_communication";

/// Whether a phase is a part of a step.
constexpr bool is_of_step(std::string_view phase) {
  return phase != "evaluation" && phase != "checkpoint" && phase != start_phase &&
         phase != end_phase;
}

/// Why a rank waits for others. The evaluation or checkpoint is another rank's.
enum class Cause : std::uint8_t { network, slow_rank, evaluation, checkpoint, pipeline, unknown };

/// What all ranks together train on in a step, if the user says so. It replaces what they count.
struct PerStep {
  std::optional<std::int64_t> samples = {};
  std::optional<std::int64_t> tokens = {};
};
PerStep per_step_in(const std::vector<store::Setting>& settings);

/// What a rank has seen of its model and its communication; docs/record.md lists the keys.
using Facts = std::map<std::string, std::string, std::less<>>;

struct TrainingRank {
  int process;                                      ///< its number in the record
  int rank;                                         ///< in the program
  int node;                                         ///< on which it ran
  int ranks = 0;                                    ///< of the program, on all nodes; 0: not known
  std::string gpu = {};                             ///< its UUID; empty if there is none
  std::int64_t steps = 0;                           ///< from one update to the next
  std::int64_t samples = 0;                         ///< 0: not known
  std::map<std::string, base::Seconds> times = {};  ///< by phase
  std::int64_t tokens = 0;                          ///< 0: not known
  std::optional<int> stage = {};  ///< of a pipeline; only stage 0 counts samples and tokens
  std::map<Cause, base::Seconds> waits = {};  ///< the parts of `waiting_phase`
  Facts facts = {};
  bool counts_samples = true;  ///< false: another rank has the same ones, and counts them
  bool counts_tokens = true;

  /// A fact that is missing is empty.
  std::string_view fact(std::string_view key) const;
};

/// What a phase took, on all ranks together.
struct PhaseUse {
  std::string phase;
  base::Seconds time{0};
  std::optional<base::Joules> measured = {};
  std::optional<base::Joules> modelled = {};
};

/// A rank that needs longer for a step than the others.
struct SlowRank {
  int rank;
  base::Seconds step;    ///< that it needs, without what it waits for others
  base::Seconds others;  ///< that the others need on average
  std::string phase;     ///< that makes the most of the difference
};

struct Training {
  std::vector<TrainingRank> ranks;
  /// Those there were: the start, then in the order of `store::phases`, then other and the end.
  /// They add up to the whole command on the nodes of the ranks.
  std::vector<PhaseUse> phases;
  std::map<Cause, PhaseUse> waiting = {};  ///< the parts of `waiting_phase`
  std::optional<SlowRank> slow = {};

  std::int64_t steps() const;    ///< of the rank with the most
  std::int64_t samples() const;  ///< of all ranks; 0 if one does not know its own
  std::int64_t tokens() const;   ///< the same
  PhaseUse step() const;         ///< the mean of a step, over the ranks; energies of all of them
  base::Seconds loop() const;    ///< of a mean rank, from its first phase to its last
};

bool is_pipeline(std::span<const TrainingRank> ranks);

/// Why these are not the ranks of one whole training; none if they are.
std::optional<std::string> doubt_about(std::span<const TrainingRank> ranks);

/// The ranks of a record by its settings, without what they did.
std::vector<TrainingRank> training_ranks(std::span<const store::Setting> settings);

/// Adds the settings from which `training_ranks` reads this rank, except its node.
void add_rank_settings(const TrainingRank& rank, const std::string& origin,
                       std::vector<store::Setting>& settings);

/// The energy of a GPU is that of the rank that computes on it; everything else on a node is shared
/// by its ranks. `series` and `nodes`: by node, and alike in their order of sources. None without a
/// step.
std::optional<Training> training_of(std::vector<TrainingRank> ranks,
                                    std::span<const store::Phase> phases,
                                    std::span<const store::Step> steps,
                                    const std::map<int, std::vector<energy::Series>>& series,
                                    const std::map<int, const energy::NodeAccount*>& nodes);

}  // namespace parajoule::measure

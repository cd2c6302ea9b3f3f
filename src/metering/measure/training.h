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

/// Whether a phase is a part of a step.
constexpr bool is_of_step(std::string_view phase) {
  return phase != "evaluation" && phase != "checkpoint";
}

struct TrainingRank {
  int process;                                      ///< its number in the record
  int rank;                                         ///< in the program
  int node;                                         ///< on which it ran
  int ranks = 0;                                    ///< of the program, on all nodes; 0: not known
  std::string gpu = {};                             ///< its UUID; empty if there is none
  std::int64_t steps = 0;                           ///< from one update to the next
  std::int64_t samples = 0;                         ///< 0: not known
  std::map<std::string, base::Seconds> times = {};  ///< by phase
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
  std::vector<PhaseUse> phases;  ///< those there were, in the order of `store::phases`, then other

  std::int64_t steps() const;    ///< of the rank with the most
  std::int64_t samples() const;  ///< of all ranks; 0 if one does not know its own
  PhaseUse step() const;         ///< the mean of a step, over the ranks; energies of all of them
  std::optional<SlowRank> slowest() const;
};

/// The ranks of a record by its settings, without what they did.
std::vector<TrainingRank> training_ranks(std::span<const store::Setting> settings);

/// The energy of a GPU is that of the rank that computes on it; everything else on a node is shared
/// by its ranks. `series` and `nodes`: by node, and alike in their order of sources. None without a
/// step.
std::optional<Training> training_of(std::vector<TrainingRank> ranks,
                                    std::span<const store::Phase> phases,
                                    std::span<const store::Step> steps,
                                    const std::map<int, std::vector<energy::Series>>& series,
                                    const std::map<int, const energy::NodeAccount*>& nodes);

}  // namespace parajoule::measure

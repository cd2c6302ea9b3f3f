#pragma once

// The ranks of a program under `measure --torch`, as settings of its record.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "metering/energy/account.h"
#include "metering/lines/region_lines.h"
#include "metering/store/rows.h"

namespace parajoule::measure {

/// What all ranks together train on in a step, if the user says so. It replaces what they count.
struct PerStep {
  std::optional<std::int64_t> samples = {};
  std::optional<std::int64_t> tokens = {};
};
PerStep per_step_in(const std::vector<store::Setting>& settings);

/// The setting with the numbers of all processes that have rows, as ranges: `0-7 100000-100003`.
inline constexpr std::string_view processes_key = "processes";
std::string ranges_text(const std::set<int>& numbers);
std::set<int> numbers_in_ranges(std::string_view text);

struct TrainingRank {
  int process;                    ///< its number in the record
  int rank;                       ///< in the program
  int node;                       ///< on which it ran
  int ranks = 0;                  ///< of the program, on all nodes; 0: not known
  std::string gpu = {};           ///< the UUIDs of its GPUs, between commas
  std::int64_t tokens = 0;        ///< 0: not known
  std::optional<int> stage = {};  ///< of a pipeline; only stage 0 counts samples and tokens
  lines::Facts facts = {};
  bool counts_samples = true;  ///< false: another rank has the same ones, and counts them
  bool counts_tokens = true;
  bool lacks_samples = false;  ///< Those of some step are unknown, so none count.
  /// The ends of its first and its latest step.
  std::optional<energy::Span> stepped = {};
  std::optional<base::Seconds> ended = {};  ///< when its process was found gone
  int attempt = 0;

  /// A fact that is missing is empty.
  std::string_view fact(std::string_view key) const;
};

/// The ranks of a record by its settings, without what they did.
std::vector<TrainingRank> training_ranks(std::span<const store::Setting> settings);

/// Sets `attempt`, and sorts by it and then by rank. An attempt begins when all earlier ranks have
/// stopped, and one of them comes again or their number changes.
void number_attempts(std::vector<TrainingRank>& ranks);

/// Adds the settings from which `training_ranks` reads this rank, except its node.
void add_rank_settings(const TrainingRank& rank, const std::string& origin,
                       std::vector<store::Setting>& settings);

}  // namespace parajoule::measure

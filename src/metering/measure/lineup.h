#pragma once

// How the records of a job's nodes belong together: their clocks, the nodes that were replaced or
// are missing, and the job's state. A few facts of each decide that, without any of its rows.

#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "metering/measure/training.h"
#include "metering/store/reader.h"

namespace parajoule::measure {

/// What the record of one node says about itself.
struct PartFacts {
  std::filesystem::path file = {};
  store::Run run = {};
  store::Standing standing = {};
  store::Node machine = {};
  std::optional<double> clock = {};  ///< the machine's monotonic one, when the record was opened
  energy::Span span = {};            ///< from its first reading to its last
  std::vector<TrainingRank> ranks = {};
  std::optional<int> status = {};
  int tasks = 1, tasks_of_job = 0, nodes = 1;  ///< as its settings say
};

/// `settings` are those of `record`, with its `settings_for_merging`. Throws Error{usage} unless it
/// is the record of one node under `measure`.
PartFacts facts_of_part(const store::Reader& record, const std::vector<store::Setting>& settings);

struct Placement {
  int node = 0;             ///< Parts of one machine whose times overlap are one node.
  base::Seconds shift{0};   ///< Its moments are so much later on the clock of the whole.
  bool is_written = false;  ///< Its node is as alive as any other.
};

struct Lineup {
  std::vector<Placement> placements = {};  ///< one for each part
  store::Run run = {};
  store::Standing standing = {};   ///< Nodes that were replaced do not count for it.
  std::optional<int> status = {};  ///< the highest of those nodes, if all have one
  int nodes = 0, expected_nodes = 0, tasks = 0;
  std::optional<std::filesystem::file_time_type> latest_write = {};  ///< of any part
  std::vector<std::string> warnings = {};

  /// Returns the lineup with the placements of only some parts, whose nodes it numbers from 0.
  Lineup of_parts(std::span<const std::size_t> places) const;
};

/// Returns for each of the parts under one name why it is left out: it is of another run than the
/// rest. The text is empty for the others.
std::vector<std::string> foreign_parts(std::span<const PartFacts> parts);

/// Throws Error{usage} in one line for parts that cannot be of one run.
Lineup line_up(std::span<const PartFacts> parts);

/// Returns the ranks that took steps, on the clock of the whole, and sorted by their attempts. Each
/// has the place of its part as its `node`.
std::vector<TrainingRank> ranks_in_attempts(std::span<const PartFacts> parts, const Lineup& lineup);

}  // namespace parajoule::measure

#pragma once

// How the nodes of a run agree on its id, and on who prints its summary, without waiting for each
// other's commands. They leave empty files in a hidden folder beside the records, the run's *roll*.
// Nothing here needs file locks, or opens another node's record.

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "metering/measure/requeue.h"
#include "metering/store/record.h"

namespace parajoule::measure {

/// The setting with the name of the roll, in the records of nodes that have called `join_launch`.
inline constexpr std::string_view roll_key = "roll";

/// A run of more nodes is read from their sums (store/node_sum_table.h), and not merged at its end.
inline constexpr std::size_t most_nodes_in_detail = 16;

struct Launch {
  store::Record::Options::Part part;
  std::string roll;
  std::optional<EarlierRun> continues;
};

/// This is for nodes to which no scheduler has given a common number. A node joins the run with
/// this `key` that is being written, or else begins one, which continues `earlier_run()`. The job
/// needs `least_nodes`. Throws Error{environment}.
Launch join_launch(const std::filesystem::path& folder, std::string_view key, int least_nodes,
                   const std::function<std::optional<EarlierRun>()>& earlier_run);

struct NodeEnding {
  std::optional<std::filesystem::path> record = {};  ///< of the whole run, if this node is to tell
  std::string message = {};                          ///< otherwise
};

/// Marks a node's finished part as ended. The last living node gets the run's record, merged if it
/// is small, and no other node does. Telling that the others are dead takes up to 3 s. Throws
/// Error.
NodeEnding end_node(const std::filesystem::path& part);

}  // namespace parajoule::measure

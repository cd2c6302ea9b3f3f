#pragma once

// `parajoule trace`, whichever of the two programs runs the ranks.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/settings.h"
#include "parallel/comm/communicator.h"
#include "parallel/trace/clock.h"
#include "parallel/trace/problem.h"
#include "parallel/trace/trace.h"

namespace parajoule::cli {

/// What the command line says.
struct TraceWords {
  std::string file = {};
  std::string method = {};
  std::vector<std::string> set = {};  ///< `key=value` or `table.key=value`
  std::int64_t steps = 10;
  std::optional<int> ranks = {};  ///< none: those of the problem, and the servers
};

constexpr int most_ranks = 4096;

/// A trace with nothing unset.
class Tracing {
 public:
  /// Throws Error{usage} or Error{input}, in one line, if it cannot be started.
  explicit Tracing(const TraceWords& words);

  int ranks() const { return ranks_; }
  /// Pretended; none: all are on one node.
  std::optional<int> ranks_per_node() const { return ranks_per_node_; }
  const trace::Problem& problem() const { return problem_; }

  /// Of each rank: its part; rank 0 is given the lines of all, the others none.
  std::vector<trace::Line> take_part(comm::Communicator& world, const trace::Clock& clock) const;

 private:
  trace::Run run() const;

  trace::Problem problem_;
  const methods::Entry& method_;
  const comm::Sum* sum_;
  base::Settings settings_, sum_settings_;
  std::int64_t steps_;
  int ranks_;
  int group_size_ = 1;
  std::optional<int> ranks_per_node_;
};

/// On standard output. Throws Error{not_a_number} at the first line that has no numbers.
void print(const std::vector<trace::Line>& lines);

}  // namespace parajoule::cli

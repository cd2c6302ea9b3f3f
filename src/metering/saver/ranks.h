#pragma once

// The ranks that train on a node now, and their steps.

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/quantity.h"
#include "metering/saving/step_log.h"

namespace parajoule::saver {

/// What a process says of itself in its line R.
struct Trainer {
  int rank = 0;
  int ranks = 0;                    ///< of all nodes; 0: not told
  std::set<std::string> gpus = {};  ///< their UUIDs, or "-"
  bool operator==(const Trainer&) const = default;
};

/// Nobody tells that a rank has ended. So any news of a rank makes us forget the others, and those
/// that still train come back with their next steps.
class Ranks {
 public:
  /// Moments are seconds since `origin`, which is one of CLOCK_MONOTONIC.
  Ranks(double window, base::Seconds origin) : log(window), window_(window), origin_(origin) {}

  /// Takes new lines of the file of `writer`. Throws if two processes train as one rank.
  void take(std::string_view lines, std::optional<Trainer>& writer, double now);

  /// Returns false until all known ranks have trained for a while. From then on they are a group,
  /// until it is dissolved here or by a change of the ranks. That begins a new log.
  bool form_group();
  bool is_group() const { return is_group_; }
  void dissolve(double now);

  const std::map<int, Trainer>& members() const { return members_; }

  saving::StepLog log;
  bool pipeline = false;
  std::string job;  ///< its name, if a rank tells one

 private:
  void begin_log();
  bool admit(const Trainer& trainer, double step_end);

  double window_;
  base::Seconds origin_;
  unsigned period_ = 1;
  std::map<int, Trainer> members_;
  double dissolved_at_ = 0;
  bool is_group_ = false;
};

}  // namespace parajoule::saver

#pragma once

// What a trace of PyTorch's profiler shows beyond steps and phases, as the settings `trace.*` of a
// record (docs/inside-traces.md). Times and counts are sums over the ranks.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/quantity.h"
#include "metering/store/rows.h"

namespace parajoule::store {

/// The kernels, operators, collectives or gaps of one name, or all those of one kind.
struct TraceItem {
  std::string name = {};  ///< any text; empty in the sum of a kind
  std::string kind = {};
  base::Seconds time{0};
  std::int64_t count = 0;
};

/// These are the kinds of gaps, in which a GPU runs nothing. They say what it waited for.
namespace gap_kind {
inline constexpr std::string_view data_wait = "data_wait";
inline constexpr std::string_view between_steps = "between_steps";
inline constexpr std::string_view synchronisation = "synchronisation";
inline constexpr std::string_view allocation = "allocation";
inline constexpr std::string_view host_work = "host_work";
inline constexpr std::string_view launch = "launch";
inline constexpr std::string_view queued = "queued";  ///< The kernel had been launched already.
}  // namespace gap_kind

/// This is the name of messages between two ranks among the collectives.
inline constexpr std::string_view send_and_receive = "send and receive";

/// A rank's part in the collectives that were matched with those of other ranks.
struct TraceRank {
  int rank = 0;
  base::Seconds clock_offset{0};  ///< It was added to the rank's times.
  base::Seconds late_wait{0};     ///< exposed, until the last rank had entered
  base::Seconds transfer{0};      ///< exposed, from then on
  base::Seconds caused_wait{0};   ///< the others' `late_wait` for this rank
  std::int64_t times_last = 0;
};

struct TraceFacts {
  bool on_gpus = false;
  std::string gpu_model = {};           ///< empty if unknown
  std::string steps_from = {};          ///< `profiler`, `optimizer`, or `whole` for a single step
  bool begins_with_first_step = false;  ///< It includes the training's warm-up.
  bool has_python_stacks = false;       ///< Recording them slows the host.
  bool loads_without_workers = false;

  /// The loop is divided into the next four. On processors, only operators count as computing.
  base::Seconds loop{0};
  base::Seconds computing{0}, exposed_communication{0}, copying{0}, idle{0};
  base::Seconds communication{0};  ///< with the part that computing hides

  /// In each list, the longest comes first. Only those of kinds are complete. Kinds are those of
  /// kernels, or on processors of operators. On GPUs, an operator has the time of its kernels.
  std::vector<TraceItem> kinds = {}, kernels = {}, operators = {};
  std::vector<TraceItem> gap_kinds = {}, gaps = {};
  std::vector<TraceItem> collectives = {};  ///< with their exposed time

  std::int64_t matched_collectives = 0;
  std::vector<TraceRank> ranks = {};  ///< empty unless collectives were matched

  /// Whether matched collectives account for most of the exposed communication.
  bool explains_waits() const;
};

std::vector<Setting> settings_of(const TraceFacts& facts);

/// Returns none unless the settings are those of an imported trace.
std::optional<TraceFacts> trace_facts_in(const std::vector<Setting>& settings);

}  // namespace parajoule::store

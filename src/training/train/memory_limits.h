#pragma once

// The memory that a rank needs, may have, and has had. All numbers are bytes.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "metering/meter/open.h"
#include "runs/experiment/memory.h"

namespace parajoule::train {

using experiment::MemoryNeed;

struct MemoryLimit {
  enum class Covers : std::uint8_t { all, shared_memory, private_memory };
  std::string name;
  Covers covers;
  double bytes;        ///< for each rank
  double program = 0;  ///< of those, what this process has taken already

  /// The part of `need` that counts against this limit.
  double counted(const MemoryNeed& need) const;
};

/// How many ranks, with this one, are known to share its node and its control group.
struct Neighbours {
  int on_node = 1;
  int in_control_group = 1;
};

/// The limits of this process. Swap counts as memory.
std::vector<MemoryLimit> memory_limits(Neighbours neighbours, const meter::Options& system = {});

/// The private memory that is left beside `need` and a program of the usual size. It does not
/// depend on what is in use at the moment.
double memory_left(const std::vector<MemoryLimit>& limits, const MemoryNeed& need);

/// The most that this process has had resident, with the pages of other ranks that it has touched.
std::optional<double> peak_resident_bytes();

}  // namespace parajoule::train

#pragma once

// The processor time of all programs whose work a node's CPU energy includes.

#include <filesystem>
#include <optional>
#include <vector>

#include "base/quantity.h"
#include "metering/meter/open.h"

namespace parajoule::meter {

/// A meter such as RAPL includes all processors of the node. The power model includes other
/// programs only if it was not told whom to charge: those of the run's control group if it has one,
/// and otherwise those on the run's processors.
class CpuLoad {
 public:
  /// `opened` is what `open_sources` returned for these options. Counting starts here.
  CpuLoad(const Options& options, const Opened& opened);

  void restart() { start_ = total_time(); }

  /// The result is empty if the energy cannot include other programs, or if the kernel's file could
  /// not be read.
  std::optional<base::Seconds> time_since_start() const;

 private:
  std::optional<base::Seconds> total_time() const;

  std::optional<std::filesystem::path> file_;
  std::optional<std::vector<int>> processors_;  ///< A control group's file needs none.
  std::optional<base::Seconds> start_;
};

/// Whether the source is a meter of the processors' energy, as opposed to the model.
bool measures_processors(const energy::Description& source);

/// The processor time that all threads of this process have used.
base::Seconds process_time();

}  // namespace parajoule::meter

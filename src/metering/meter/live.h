#pragma once

// What the readings so far amount to, kept as they come: for a line that is shown live.

#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "base/quantity.h"
#include "metering/energy/account.h"
#include "metering/meter/source.h"
#include "metering/meter/sweep.h"

namespace parajoule::meter {

/// A source as it stands now.
struct Live {
  /// Since the start. None before two readings, and of a counter that has not moved.
  std::optional<base::Joules> energy = {};
  std::optional<base::Watts> power = {};  ///< over about the last second
  std::optional<double> value = {};       ///< the last one, in the source's unit
  std::optional<energy::Gap> gap = {};    ///< why the last reading failed, if it did
  base::Seconds read{0};                  ///< the moment of the last reading, good or not
  base::Seconds renewed{0};  ///< that of the last good one; of a counter, its last rise
};

/// The node's totals from the moment 0 to the last reading, with what counts in them. A source that
/// has been silent or stuck for five seconds covers only the time before. Each uncertainty has the
/// sensor's bias, and the energy of one update period.
energy::NodeAccount account_so_far(std::span<const energy::Description> descriptions,
                                   std::span<const Live> live);

/// Adds rows up, one source each. Energies are as `account` has them but for the ends of the span.
class LiveState {
 public:
  explicit LiveState(std::span<const energy::Description> descriptions);
  void add(const energy::Row& row);
  std::vector<Live> now() const;

 private:
  struct Point {
    base::Seconds at;
    double value;
    base::Joules energy;
  };
  struct Tracked {
    energy::Quantity quantity;
    std::deque<Point> recent = {};  ///< the last second, and one before
    std::optional<energy::Gap> gap = {};
    base::Seconds read{0}, renewed{0};
    bool woke = false;  ///< the machine slept since the last point
  };
  std::vector<Tracked> sources_;
};

}  // namespace parajoule::meter

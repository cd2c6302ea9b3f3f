#pragma once

// Meters this node from within a program: samples all sources, and tells what regions of time took.

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "base/quantity.h"
#include "metering/energy/account.h"
#include "metering/meter/sampler.h"

namespace parajoule::regions {

/// What a region took.
struct RegionEnergy {
  base::Seconds length{0};
  base::Seconds exact_cost{0};  ///< of reading at both ends, if it did
  energy::NodeAccount account;
};

/// Those of `sources` that give an energy or a power.
std::vector<std::unique_ptr<meter::Source>> energetic(
    std::vector<std::unique_ptr<meter::Source>> sources);

/// CLOCK_MONOTONIC.
base::Seconds now();

/// All functions may be called from any thread; begin and end do not wait for meters.
class Metering {
 public:
  struct Options {
    double hertz = 10;
    /// How long readings before a region are kept: more than any sensor's window needs.
    base::Seconds before_a_region{5};
    /// An open region's older readings are replaced by their sums once they span this time.
    base::Seconds sum_after{600};
  };

  using Sources = std::vector<std::unique_ptr<meter::Source>>;

  /// Of `sources` those of energy and power are read. `open_exact` opens the same ones once more,
  /// to be read while those who begin and end exact regions wait; it is called by the first
  /// of these, and may be none. Throws Error{usage} for a pace that is not.
  Metering(Sources sources, std::function<Sources()> open_exact, const Options& options);

  /// No source is read once it has returned, and none is open. A second call does nothing; not from
  /// two threads at once.
  void stop();

  void begin(std::uint64_t id, base::Seconds at, bool exact);
  /// False if no such region is open.
  bool end(std::uint64_t id, base::Seconds at);

  /// Waits until readings have reached the region's end, or until `stop`. An open region counts
  /// until this call. None of unknown ones: of those that have ended, all but the last `most_kept`
  /// are forgotten.
  std::optional<RegionEnergy> energy_of(std::uint64_t id);
  void forget(std::uint64_t id);

  static constexpr std::size_t most_kept = 10'000;

  /// How many readings are kept.
  std::size_t kept_rows() const;

  /// How many regions it knows, open or ended.
  std::size_t known();

 private:
  struct Region {
    base::Seconds begin;
    std::optional<base::Seconds> end = {};
    bool exact = false;
    std::vector<energy::Row> exact_rows = {};
    base::Seconds exact_cost{0};
    std::shared_ptr<const RegionEnergy> energy = {};       ///< once readings have reached its end
    std::shared_ptr<const energy::NodeAccount> sums = {};  ///< of a long region's earlier part

    base::Seconds needs_rows_from() const { return sums ? sums->span.end : begin; }
  };

  void take(std::span<const energy::Row> rows);
  void settle();
  void sum_long_regions();
  std::optional<RegionEnergy> energy_until(std::uint64_t id, base::Seconds end);
  bool reached(base::Seconds end) const;
  RegionEnergy accounted(const Region& region) const;
  energy::NodeAccount account_of(energy::Span span, std::span<const energy::Row> exact_rows) const;
  void let_go(base::Seconds before);
  void read_exactly(Region& region);
  void find_counters();
  void keep(std::uint64_t id, std::shared_ptr<const RegionEnergy> energy);

  const base::Seconds before_a_region_;
  const base::Seconds sum_after_;
  /// A counter that is read for whoever begins or ends a region.
  struct Exact {
    std::size_t source;  ///< the same as this one of the sampler's
    std::unique_ptr<meter::Source> counter;
  };

  std::mutex exact_mutex_;               ///< guards what follows
  std::function<Sources()> open_exact_;  ///< none once it was called
  meter::Watchdog exact_watchdog_;
  std::vector<Exact> exact_;
  bool exact_over_ = false;

  mutable std::mutex rows_mutex_;  ///< taken before `regions_mutex_`, never by begin and end
  std::vector<energy::Description> descriptions_;
  std::vector<std::deque<energy::Row>> rows_;  ///< of each source

  std::mutex regions_mutex_;
  std::condition_variable settled_;
  std::unordered_map<std::uint64_t, Region> regions_;
  // So that nobody who begins or ends a region waits for a walk through all of them:
  std::multiset<base::Seconds> begins_;  ///< `needs_rows_from` of regions without an energy
  std::vector<std::uint64_t> ended_;     ///< of those that have ended
  std::deque<std::uint64_t> kept_;       ///< with an energy, the oldest first; some are forgotten
  bool stopped_ = false;

  std::unique_ptr<meter::Sampler> sampler_;  ///< last: gone before what its thread fills
};

}  // namespace parajoule::regions

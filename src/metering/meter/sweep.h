#pragma once

// One round over all sources after the other, without a thread: what the sampler does at each tick.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/quantity.h"
#include "metering/meter/source.h"

namespace parajoule::meter {

/// The clocks of a node as functions, so that tests bring their own.
struct Clock {
  std::function<base::Seconds()> now;     ///< monotonic; stands still while the machine sleeps
  std::function<base::Seconds()> asleep;  ///< time the machine has slept since it was started
  /// The time of day less the time since the machine was started: changes when somebody sets the
  /// wall clock. None if both could not be read at one moment.
  std::function<std::optional<base::Seconds>()> ahead = {};
};

/// How often the wall clock was set, and by how much at most; forward is positive.
struct ClockSets {
  int count = 0;
  base::Seconds largest{0};
};

/// CLOCK_MONOTONIC from `start` on, what CLOCK_BOOTTIME is ahead of it, and CLOCK_REALTIME of that.
Clock node_clock(std::chrono::steady_clock::time_point start);

/// Reads each source that is due. A source is not read more often than it renews its number, and
/// one that keeps failing only once a second. Used from one thread.
class Sweep {
 public:
  Sweep(std::vector<std::unique_ptr<Source>> sources, Clock clock, base::Seconds period);

  /// Adds the rows of one round, those that say why readings are missing included.
  void round(std::vector<energy::Row>& rows);
  std::vector<energy::Row> round();

  /// The same for all sources, due or not: at both ends of a run. What takes long to ask is asked
  /// first as a run begins and last as it ends, so that it is no time of the run for the others.
  enum class End { first, last };
  std::vector<energy::Row> whole_round(End end = End::first);

  /// When the next round is due in which a source is; within a second, or a period.
  base::Seconds next() const { return next_; }

  std::uint64_t rounds() const { return rounds_; }
  std::uint64_t left_out() const { return left_out_; }  ///< rounds that came too late to be made
  base::Seconds longest() const { return longest_; }    ///< round
  base::Seconds cpu_elsewhere() const;                  ///< of the threads of sources
  const ClockSets& clock_sets() const { return clock_sets_; }
  std::vector<energy::Description> descriptions() const;

 private:
  struct Tracked {
    std::unique_ptr<Source> source;
    base::Seconds renewed_every{0};          ///< as its description says, which is long
    bool counts = false;                     ///< energy
    std::optional<base::Seconds> read = {};  ///< when last
    base::Seconds at{0};                     ///< of its last row
    std::optional<double> value = {};        ///< the last one, in a row
    base::Seconds valued{0};                 ///< when that was taken
    double pace = 0;                         ///< of its growth until then, a second
    base::Seconds cost{0};                   ///< of the last read
    bool waits = false;                      ///< at the end of a run for the others
    double asleep = 0;                       ///< joules that came while the machine slept
    bool woke = false;                       ///< no reading since the machine slept
    int failures = 0;                        ///< in a row
  };

  bool due(const Tracked& tracked, base::Seconds now) const;
  energy::Reading read(Tracked& tracked, base::Seconds now);
  static void place(Tracked& tracked, const energy::Reading& reading, base::Seconds middle,
                    base::Seconds within);
  void tell_sleep(std::vector<energy::Row>& rows);
  void tell_lateness(std::vector<energy::Row>& rows);
  void see_wall_clock();
  void choose_next(base::Seconds after);
  template <class Wanted>
  void sweep(std::vector<energy::Row>& rows, const Wanted& wanted);

  std::vector<Tracked> sources_;
  Clock clock_;
  base::Seconds period_;
  base::Seconds asleep_;
  base::Seconds next_;
  base::Seconds longest_{0};
  std::optional<base::Seconds> ahead_;
  ClockSets clock_sets_;
  std::uint64_t rounds_ = 0;
  std::uint64_t left_out_ = 0;
};

}  // namespace parajoule::meter

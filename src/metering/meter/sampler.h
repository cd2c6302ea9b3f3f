#pragma once

// Reads all sources of a node in a thread of its own, at a steady pace, from construction to
// `stop`. A device that hangs gives gaps until it answers again, and the others are still read.

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/quantity.h"
#include "metering/meter/live.h"
#include "metering/meter/source.h"
#include "metering/meter/sweep.h"
#include "metering/meter/watchdog.h"

namespace parajoule::meter {

/// What the metering itself has cost so far.
struct SamplingCost {
  base::Seconds cpu{0};        ///< of all threads, what the sink does included
  base::Seconds wall{0};       ///< since the start
  std::uint64_t rounds = 0;    ///< over the sources
  std::uint64_t left_out = 0;  ///< rounds that came too late to be made
  base::Seconds longest_round{0};
  ClockSets clock_sets = {};  ///< meanwhile
};

/// One a node, in the process that owns it. All sources are read in the constructor and once more
/// in `stop`; no reading is taken after. `snapshot`, `cost` and `now` may be called from any
/// thread.
class Sampler {
 public:
  /// Takes rows about three times a second. They are in the order of their moments within each
  /// source, and each is given once: a sink that throws has them all the same. What it threw last
  /// is thrown by `stop`, unless a later call went well.
  using Sink = std::function<void(std::span<const energy::Row>)>;

  /// A slow sink, or one that may wait for a disk, is called from a thread of its own, so that it
  /// tears no holes; a quick one by the thread that samples, which saves waking another.
  enum class Pace { slow, quick };

  struct Options {
    double hertz = 10;
    base::Seconds deliver_every{0.3};
    Sink sink = {};
    Pace sink_is = Pace::slow;
    /// Zero of the moments of all rows: give that of the record.
    std::chrono::steady_clock::time_point start = std::chrono::steady_clock::now();
    base::Seconds read_timeout =
        Watchdog::usual_timeout;  ///< A device hangs if one read takes longer.
  };

  /// Throws Error{usage} unless 0 < hertz <= 1000.
  Sampler(std::vector<std::unique_ptr<Source>> sources, Options options);
  ~Sampler();  ///< stops; what the sink threw is lost
  Sampler(const Sampler&) = delete;
  Sampler& operator=(const Sampler&) = delete;

  /// Reads all once more, hands the last rows to the sink and ends the threads. A second call does
  /// nothing.
  void stop();

  /// In the order of `Row::source`.
  std::vector<energy::Description> descriptions() const;

  /// Seconds since `Options::start`, by the clock of the rows.
  base::Seconds now() const;

  /// Each source's state when rows were last delivered, in their order; for a line that is shown
  /// live.
  std::vector<Live> snapshot() const;

  SamplingCost cost() const;

  std::vector<std::string> hung_devices() const { return watchdog_.hung_devices(); }

 private:
  void start_threads();
  void start_sampling();
  void watch();
  void begin_run();
  void sample();
  void end_sampling();
  void publish(base::Seconds since_start);
  void deliver();
  void offer(std::unique_lock<std::mutex>& lock);

  const Options options_;
  const Clock clock_;
  Watchdog watchdog_;
  std::unique_ptr<Sweep> sweep_;        ///< the sampling thread's, once it runs
  std::vector<energy::Row> fresh_;      ///< the same: of rounds that nobody has seen yet
  std::optional<base::Seconds> begin_;  ///< the same: the end of the first round
  base::Seconds sampling_cpu_{0};       ///< the same: since then, of abandoned threads too
  const std::vector<energy::Description> descriptions_;

  mutable std::mutex mutex_;  ///< guards what follows, up to the threads
  std::condition_variable wake_, wake_watcher_;
  LiveState live_;
  std::vector<energy::Row> undelivered_;
  std::exception_ptr failure_;
  SamplingCost cost_;
  base::Seconds delivery_cpu_{0};
  bool has_begun_ = false;  ///< the first round is done
  bool stopping_ = false;
  bool sampled_ = false;  ///< the last round is done

  std::thread delivering_;  ///< if there is a slow sink
  std::thread sampling_;    ///< The watching thread replaces it if it hangs.
  std::thread watching_;
};

}  // namespace parajoule::meter

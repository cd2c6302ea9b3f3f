#pragma once

// `--save-energy` while a job runs. Each node has a saver in the process that meters it. That of
// rank 0's node has the controller, and leads the others through the same windows.

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "metering/energy/reading.h"
#include "metering/saver/cap_guard.h"
#include "metering/store/rows.h"

namespace parajoule::saver {

class Node;

class Saver {
 public:
  struct Job {
    double percent;  ///< of allowed slowdown
    const CapGuard& guard;
    std::vector<meter::VisibleGpu> gpus;  ///< that the guard has claimed
    std::filesystem::path steps;          ///< where the node's ranks write, as in region_lines.h
    std::filesystem::path records;        ///< where nodes find each other
    std::string name = {};                ///< the same on all nodes; empty: the ranks may tell one
    /// Nobody else reads the steps, so the saver frees them, and removes their files when it ends.
    bool owns_steps = false;
    /// The saver's thread asks this often, and lets go for good when it is true. Whoever tells a
    /// job to end may soon kill all its processes, the guard too.
    std::function<bool()> is_told_to_end = [] { return false; };
  };
  struct Meter {
    std::string boot_id;
    base::Seconds origin;  ///< of the readings' clock, on CLOCK_MONOTONIC
    std::vector<energy::Description> sources;
    std::function<void(store::Setting)> keep;  ///< is called by the leader's thread
  };

  Saver();
  ~Saver();

  void start(Job job, Meter meter);

  /// Takes readings from any thread, and ignores them unless it is running.
  void add(std::span<const energy::Row> rows);

  /// How far a file in `Job::steps` has been read, in whole lines; none unless the saver is
  /// running. Any thread may ask.
  std::optional<std::int64_t> bytes_read(const std::filesystem::path& file) const;

  struct Warnings {
    std::vector<store::Note> paused = {};     ///< one for each cause of disturbances
    std::optional<store::Note> stopped = {};  ///< It let go early, and has printed this then.
  };
  /// Returns when the limits are those that were found.
  Warnings stop();

 private:
  void run(Node& node);

  mutable std::mutex mutex_;
  std::unique_ptr<Node> node_;  ///< under mutex_
  Warnings warnings_;
  std::thread thread_;
};

}  // namespace parajoule::saver

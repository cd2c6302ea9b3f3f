#pragma once

// One node's part in `--save-energy`: it follows its ranks' steps and its meters, sets the limits
// that it is told, and measures windows.

#include <atomic>
#include <exception>
#include <map>
#include <mutex>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "metering/energy/account.h"
#include "metering/saver/files.h"
#include "metering/saver/saver.h"
#include "metering/saving/step_log.h"

namespace parajoule::saver {

/// Functions that wait throw `Over` after `end`, and another exception if the node has to let go.
class Node {
 public:
  struct Over : std::exception {};

  Node(Saver::Job of, Saver::Meter by);

  /// Any thread may call these three.
  void add(std::span<const energy::Row> rows);
  void end() { ended_ = true; }
  bool has_ended() const { return ended_; }

  /// Waits until the ranks train. Says how many `ranks` it has, and the `deepest` of their GPUs.
  nlohmann::json introduction();

  /// Sets the order's `depths`, or else measures a window, before which limits may have `switched`.
  nlohmann::json answer(const nlohmann::json& order);

  /// Waits for another node. Returns false if the training went on too long without it.
  bool await(const std::function<bool()>& arrived);

  bool leads() const { return gpu_of_rank_.contains(0); }

  Saver::Job job;
  const Saver::Meter meter;
  StepFiles files{job.steps};
  const double began = now();
  int all_ranks = 0;  ///< of all nodes, if the ranks tell it

 private:
  double now() const;
  void tick();
  void take_lines(std::string_view lines, std::optional<int>& rank);
  void set_limits();
  bool has_readings(base::Seconds until);
  saving::NodeWindow window();

  saving::StepLog log_;
  std::map<int, std::string> gpu_of_rank_;
  std::map<std::size_t, std::vector<std::size_t>> ranks_of_gpu_;  ///< by places on the node
  std::vector<double> limits_;                                    ///< of all claimed GPUs
  bool pipeline_ = false, measures_ = false, paused_ = false;
  double set_at_ = 0, longest_window_ = 0;
  std::optional<double> needed_from_;  ///< A window from then on waits for its readings.
  std::atomic<bool> ended_ = false;
  std::mutex mutex_;
  std::vector<energy::Series> series_;  ///< under mutex_
};

}  // namespace parajoule::saver

#pragma once

// Chooses the power limit of each GPU from windows of steps. It has no clock and no device.
//
// A GPU's depth says how far its limit is below the one that was found: 0.2 is 80 % of it.

#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <vector>

#include "metering/saving/energy_search.h"
#include "metering/saving/ledger.h"
#include "metering/saving/slowdown_filter.h"
#include "metering/saving/window.h"

namespace parajoule::saving {

class Controller {
 public:
  struct Options {
    double allowed;               ///< the slowdown of the whole run, such as 0.05
    std::vector<double> deepest;  ///< of each GPU, in the order of the windows' waits
    bool pipeline = false;
    std::uint32_t seed = 0;
    double began = 0;  ///< the start of the run, on the clock of the first node's windows
  };
  explicit Controller(Options options);

  /// The depths for the next window.
  std::vector<double> depths() const;

  /// Takes that window. Returns a round if one has ended.
  std::optional<Round> add(std::vector<NodeWindow> nodes);

  /// The windows that no round has returned yet.
  const Round& unfinished() const { return round_; }

 private:
  struct Gpu {
    double miss = 0;  ///< in the last round
    double damping = 1;
  };
  /// What is known about the present workload.
  struct Search {
    double began = 0;
    std::vector<Gpu> gpus = {};
    int rounds = 0;
    std::size_t length = 2;  ///< windows in a round
    EnergySearch energy = {};
    double reserve = 0;  ///< the part of a pipeline's slack that is not free
    bool uneven = true;  ///< Some GPU can still be slowed for free.
    std::optional<double> rests_until = {};
    std::map<bool, Window> latest = {};  ///< by `lowered`
  };

  /// These work on `round_`.
  void book();
  void steer();
  void choose_length(double now);
  std::vector<double> misses(double target);
  void add_trial(double window_seconds);

  void restart(double now);
  bool has_other_work(const Window& window) const;
  Estimate added_seconds() const;
  double affordable_slowdown(double now, double window_seconds) const;
  void move(const std::vector<double>& misses, double gain, double longest_move);
  std::size_t shallowest() const;

  Options options_;
  std::mt19937 random_;
  Ledger time_{Cost::seconds}, energy_{Cost::steering};
  SlowdownFilter filter_;
  std::vector<double> depths_;
  Search search_;
  Round round_;
  std::size_t place_ = 0, reference_ = 0;  ///< in the round: of the next window, and its reference
  double filled_ = 0;                      ///< of that place, by the pieces between pauses
};

}  // namespace parajoule::saving

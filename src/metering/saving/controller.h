#pragma once

// Chooses the power limit of each GPU from windows of steps. It has no clock and no device.
//
// A GPU's depth says how far its limit is below the one that was found: 0.2 is 80 % of it.

#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <vector>

#include "metering/saving/ledger.h"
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
  /// What is known about the present workload.
  struct Search {
    std::vector<double> gains, misses;  ///< of each GPU
    int rounds = 0;
    std::size_t length = 2;  ///< windows in a round
    struct Bin {
      double sum = 0, count = 0;
    };
    std::map<int, Bin> bins = {};     ///< the energy's changes, by the least depth
    std::vector<double> recent = {};  ///< the latest of them
    double retreat = 1;               ///< A greater least depth has cost energy.
    double reserve = 0;               ///< the part of a pipeline's slack that is not free
    bool uneven = true;               ///< Some GPU can still be slowed for free.
    std::optional<double> rests_until = {};
    std::map<bool, Window> latest = {};  ///< by `lowered`
  };

  void restart();
  bool surprises(const Window& window) const;
  void steer(const Round& round);
  double affordable_slowdown(double now);
  double useful_depth(double energy_change);
  bool saves_nothing() const;
  void move(std::vector<double> misses, double ceiling);

  Options options_;
  std::mt19937 random_;
  Ledger time_{Cost::seconds}, energy_{Cost::steering};
  std::vector<double> depths_;
  Search search_;
  Round round_;
  std::size_t reference_ = 0;  ///< its place in the round
};

}  // namespace parajoule::saving

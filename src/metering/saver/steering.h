#pragma once

// The leader's choice of limits: it gives the controller only undisturbed windows, and begins a new
// one for each new group of ranks.

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "metering/saver/messages.h"
#include "metering/saver/record.h"
#include "metering/saving/controller.h"

namespace parajoule::saver {

class Steering {
 public:
  /// `allowed` is the slowdown, such as 0.05.
  Steering(double allowed, std::uint32_t seed, std::function<void(store::Setting)> keep)
      : allowed_(allowed), seed_(seed), rounds_(std::move(keep)) {}

  /// Comes before all else. The group may spend the allowed share of the time since `began`.
  /// Limits were lowered for `unmeasured_seconds` after the last window of the group before.
  void begin_group(std::span<const Introduction> nodes, double began, double unmeasured_seconds);

  /// The depths of all nodes' GPUs for the next window.
  std::vector<double> depths() const;
  bool begins_round() const { return !controller_ || controller_->unfinished().empty(); }

  /// Takes that window. Returns false if a node has disregarded the depths.
  bool add(std::vector<Measured> nodes);

 private:
  double allowed_;
  std::uint32_t seed_;
  RoundWriter rounds_;
  std::optional<saving::Controller> controller_;
  bool recovers_ = false;       ///< The original limits stay until a window is undisturbed.
  double dropped_seconds_ = 0;  ///< under lowered limits, and in no window so far
};

}  // namespace parajoule::saver

#pragma once

// What `--save-energy` measures: windows of whole steps, each under one set of power limits.
// Moments are seconds on the clock of their node's record.

#include <cstdint>
#include <string>
#include <vector>

namespace parajoule::saving {

/// The joules of a node.
struct Energy {
  double measured = 0;
  double gpus = 0;  ///< is a part of `measured`
  double modelled = 0;
};

/// `steering` is measured plus modelled energy. The controller minimises it, and nobody shows it.
enum class Cost : std::uint8_t { seconds, measured, gpus, modelled, steering };

struct NodeWindow {
  std::string node = {};  ///< its boot id
  double begin = 0;       ///< where the window before it, or a pause, ended
  double settled = 0;     ///< The limits had taken effect by then.
  double end = 0;
  double steps = 0;  ///< of a mean rank
  double settled_steps = 0;
  Energy energy = {};
  Energy settled_energy = {};
  double cut_off = 0;      ///< seconds of earlier steps under its limits that are in no window
  double interrupted = 0;  ///< seconds of pauses before it, until its limits were lifted
  std::vector<double> waits = {};   ///< the share of the time in which each GPU waited for others
  std::vector<double> limits = {};  ///< watts of each GPU
};

struct Window {
  bool lowered = false;           ///< Otherwise all GPUs had the limits that were found.
  std::vector<NodeWindow> nodes;  ///< That of rank 0 is the first.

  std::vector<double> limits() const;  ///< of the GPUs of all nodes
  double steps() const;
  double spent(Cost cost) const;
  double per_step(Cost cost) const;  ///< in the settled part
};

/// A round has windows with equal lowered limits, and one reference window at a random place. If it
/// was cut short, it may lack either kind.
using Round = std::vector<Window>;

}  // namespace parajoule::saving

#pragma once

// What `--save-energy` measures: windows of whole steps, each under one set of power limits.
// Moments are seconds on the clock of their node's record.

#include <cstddef>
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

/// What the leader tells all nodes about their next window.
struct WindowPlan {
  double depth = 0;             ///< of the GPU that is lowered most
  bool follows_switch = false;  ///< Some limit has changed since the last window.
  bool begins_round = false;
};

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
  /// Steps, each weighted by what its size and its place in the cycle predict. With 0, every step
  /// counts alike.
  double work = 0;
  double settled_work = 0;
  std::size_t cycle = 1;  ///< steps; the settled part has whole cycles
  std::size_t burst = 0;  ///< steps from one wait for a starved loader to the next, or 0
  double data_wait = 0;   ///< the share of the settled time in such waits
  double noise = 0;       ///< the expected relative error of the settled time
  double filled = 1;      ///< the share of its planned length that it got before a pause
};

struct Window {
  bool lowered = false;                ///< Otherwise all GPUs had the limits that were found.
  std::vector<NodeWindow> nodes = {};  ///< That of rank 0 is the first.
  double depth = 0;                    ///< of the GPU that was lowered most, as in controller.h
  bool rests = false;                  ///< The search had shown that lower limits do not pay.

  std::vector<double> limits() const;  ///< of the GPUs of all nodes
  double work() const;
  double spent(Cost cost) const;
  /// These two are of the settled part.
  double per_step(Cost cost) const;
  double per_work(Cost cost) const;
};

/// A round has windows with equal lowered limits, and one reference window at a random place.
/// Pauses may split each of them into several. If the round was cut short, it may lack either kind.
using Round = std::vector<Window>;

/// The cost of a unit of work under lowered and under original limits; 0 without such a window.
struct Comparison {
  double lowered = 0;
  double reference = 0;
};
Comparison comparison_in(const Round& round, Cost cost);

/// The share of its time that any work can lose at this depth. It bounds the published curves of
/// docs/results.md, apart from their errors of measurement.
double worst_loss(double depth);

/// The relative error that the scatter of single steps gives that comparison.
double noise_of(const Round& round);

/// Whether no limit and no noise explain the round's times, so that its windows must differ in
/// their work. Rounds without a depth are taken as they are.
bool has_unequal_work(const Round& round);

}  // namespace parajoule::saving

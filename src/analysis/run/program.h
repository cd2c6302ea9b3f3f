#pragma once

// What `measure --torch` has seen of a program beyond its phases: stack samples, and its settings.

#include <compare>
#include <optional>
#include <string>
#include <vector>

#include "analysis/run/attribution.h"

namespace parajoule::run {

/// The names are the user's text, and may hold any character.
struct Frame {
  std::string file;
  int line = 0;  ///< 0 in a library
  std::string function;

  bool is_users() const { return line > 0; }
  /// Returns "train.py:88", or only the file of a library. A long path loses its folders.
  std::string place() const;
  auto operator<=>(const Frame&) const = default;
};

/// A stack begins at a line of the training loop. Its cost is that of all ranks.
struct SampledStack {
  Activity activity;
  std::vector<Frame> frames;  ///< at least one; the outermost comes first
  Cost cost = {};
};

/// Adds the costs of equal stacks, and puts the longest first.
void merge_stacks(std::vector<SampledStack>& stacks);

/// A line of the training loop with one function that it calls.
struct CallSite {
  Activity activity;
  Frame caller;
  std::string callee;        ///< empty if the line calls no Python function
  std::vector<Frame> below;  ///< the further frames of its longest stack
  Cost cost = {};

  /// Returns "train.py:88 log_histograms".
  std::string name() const;
  /// Returns the last of the user's frames `below`.
  std::optional<Frame> innermost_line() const;
};

/// The longest comes first.
std::vector<CallSite> call_sites(const std::vector<SampledStack>& stacks);

/// The bytes that a rank held after equally many steps.
struct MemorySeries {
  double steps_between = 0;
  std::vector<double> bytes = {};
};

/// Shares are means over the ranks, and settings are those of the first rank that has them.
struct Conditions {
  /// A loader starts its workers for each epoch, unless they are persistent.
  struct Restarts {
    int count = 0;
    double share = 0;  ///< of the phase in which the program waits for them
  };
  struct Loader {
    int workers = 0;
    bool is_persistent = false;
    double batches = 0, samples = 0;
    Restarts restarts = {};
  };
  struct Recompilation {
    std::string function;
    int compilations = 0;
    double share = 0;           ///< of the time for compilation
    std::string argument = {};  ///< the one with the most forms; empty if none changed
    int forms = 0;
    bool are_shapes = false;  ///< Otherwise the forms are values.
  };

  bool on_gpus = false;
  bool has_environments = false;  ///< It has imported a library for reinforcement learning.
  double threads = 0, cores = 0;  ///< of a rank
  double passes_per_step = 0;
  std::optional<Loader> loader = {};
  Restarts evaluation_restarts = {};
  std::optional<Recompilation> recompilation = {};

  double anomaly_share = 0;         ///< of the backward passes
  double traceback_share = 0;       ///< of the loop
  double needless_all_reduces = 0;  ///< the share of DDP's that no update follows
  bool uses_no_sync = false;
  std::optional<double> padding = {};
  bool has_fixed_length = false;
  std::optional<double> float32_flops = {};  ///< the share that could have used tensor cores
  double gpu_wait_share = 0;                 ///< of the loop, in which the host waited for results
  std::optional<Frame> gpu_wait = {};        ///< where it waited longest

  // The memory is that of the rank with the most.
  MemorySeries host_memory = {}, gpu_memory = {};
  double gpu_peak_bytes = 0, gpu_bytes = 0, allocation_retries = 0;
};

}  // namespace parajoule::run

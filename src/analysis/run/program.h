#pragma once

// What `measure --torch` has seen of a program beyond its phases: stack samples, and its settings.

#include <compare>
#include <cstdint>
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

/// What the observer knows of a line beyond its time.
enum class Evidence : std::uint8_t {
  none,
  monitors,     ///< By its name or its loader, the training needs nothing of it.
  unproven,     ///< It is taken for an evaluation only because it is rare.
  own_loader,   ///< It gives batches without a DataLoader.
  preprocesses  ///< It lies in the forward pass, but adds nothing to autograd's graph.
};

/// A stack begins at a line of the training loop, its start or its end. Its cost is that of all
/// ranks. All waiting has `Activity::wait_unknown`.
struct SampledStack {
  Activity activity;
  std::vector<Frame> frames;  ///< at least one; the outermost comes first
  Cost cost = {};
  double runs_per_step = 0;  ///< of the first frame's line, on the rank with the most; 0: unknown
  Evidence evidence = Evidence::none;
};

/// Returns the word for a stack's activity in JSON and CSV.
inline std::string_view key_of_stack(Activity activity) {
  return is_waiting(activity) ? waiting_phase : names_of(activity).key;
}

/// Adds the costs of equal stacks, and puts the longest first.
void merge_stacks(std::vector<SampledStack>& stacks);

/// A line of the training loop with one function that it calls.
struct CallSite {
  Activity activity;
  Frame caller;
  std::string callee;        ///< empty if the line calls no Python function
  std::vector<Frame> below;  ///< the further frames of its longest stack
  Cost cost = {};
  double runs_per_step = 0;
  Evidence evidence = Evidence::none;

  /// Returns "train.py:88 log_histograms".
  std::string name() const;
  /// Returns "each step", "40 per step" or "1 in 25 steps"; nothing if that is unknown.
  std::string frequency() const;
  /// Returns the title of its phase.
  std::string_view phase() const;
  /// Returns the last of the user's frames `below`.
  std::optional<Frame> innermost_line() const;
};

/// The longest comes first.
std::vector<CallSite> call_sites(const std::vector<SampledStack>& stacks,
                                 bool (*is_wanted)(Activity) = is_in_loop);

/// The layers of one class in the forward pass, without the layers that they call.
struct ModuleShare {
  std::string name;
  double share = 0;           ///< of the loop
  bool has_gradients = true;  ///< Otherwise it preprocesses or is frozen, and counts as a whole.
};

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
    double batches = 0, samples = 0, epochs = 0;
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
  bool updates_on_host = false;
  bool waits_in_graphs = false;   ///< A CUDA graph has collectives, whose waits cannot be seen.
  bool has_environments = false;  ///< It has imported a library for reinforcement learning.
  double threads = 0, cores = 0;  ///< of a rank
  double passes_per_step = 0;
  std::optional<Loader> loader = {};
  Restarts evaluation_restarts = {};
  std::optional<Recompilation> recompilation = {};

  std::vector<ModuleShare> modules = {};  ///< The costliest comes first.
  double recomputation_share = 0;         ///< of the backward passes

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
  double host_free_bytes = 0;
};

}  // namespace parajoule::run

#pragma once

// Seconds and joules by activity. Attributions of ranks and of spans can be added.

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/quantity.h"
#include "metering/energy/reading.h"

namespace parajoule::run {

/// What a rank does at a moment: a phase of the record, with waiting divided by its cause.
enum class Activity : std::uint8_t {
  start,  ///< the time before the rank's first phase
  data_wait,
  forward,
  backward,
  graph_replay,  ///< a CUDA graph, which may hold both passes and the update
  inference,  ///< calls without gradients that serve the training: teachers, rollouts, generation
  wait_network,
  wait_slow_rank,  ///< Another rank still computes.
  wait_data,       ///< Another rank waited for its loader.
  wait_between_steps,
  wait_evaluation,
  wait_checkpoint,
  wait_start,     ///< Another rank had not yet begun its first step.
  wait_pipeline,  ///< `PipelineLosses` has its causes.
  wait_unknown,
  update,
  evaluation,
  checkpoint,
  compilation,  ///< by torch.compile, and the capture of CUDA graphs
  custom,       ///< a phase that the program has named itself
  between_steps,
  stall,        ///< The job stood still for a long time, without a known reason.
  end,          ///< the time after the rank's last phase
  other_nodes,  ///< Nodes without a training rank, such as a server's, have energy but no time.
};

struct ActivityNames {
  Activity activity;
  std::string_view key;    ///< for JSON and CSV
  std::string_view title;  ///< for people
  std::string_view phase;  ///< as in records
};

inline constexpr std::string_view waiting_phase = "exposed_communication";

/// All activities, in the order of their numbers, in which they are also shown.
inline constexpr auto activities = std::to_array<ActivityNames>({
    {Activity::start, "start", "start", "start"},
    {Activity::data_wait, "data_wait", "data wait", "data_wait"},
    {Activity::forward, "forward", "forward", "forward"},
    {Activity::backward, "backward", "backward", "backward"},
    {Activity::graph_replay, "graph_replay", "CUDA graph", "graph_replay"},
    {Activity::inference, "inference", "inference", "inference"},
    {Activity::wait_network, "wait_network", "waiting for the network", waiting_phase},
    {Activity::wait_slow_rank, "wait_slow_rank", "waiting for slower ranks", waiting_phase},
    {Activity::wait_data, "wait_data", "waiting for a rank's data", waiting_phase},
    {Activity::wait_between_steps, "wait_between_steps", "waiting for a rank's other work",
     waiting_phase},
    {Activity::wait_evaluation, "wait_evaluation", "waiting for a rank's evaluation",
     waiting_phase},
    {Activity::wait_checkpoint, "wait_checkpoint", "waiting for a rank's checkpoint",
     waiting_phase},
    {Activity::wait_start, "wait_start", "waiting for a rank's start", waiting_phase},
    {Activity::wait_pipeline, "wait_pipeline", "waiting in the pipeline", waiting_phase},
    {Activity::wait_unknown, "wait_unknown", "waiting, cause unknown", waiting_phase},
    {Activity::update, "update", "update", "update"},
    {Activity::evaluation, "evaluation", "evaluation", "evaluation"},
    {Activity::checkpoint, "checkpoint", "checkpoint", "checkpoint"},
    {Activity::compilation, "compilation", "compilation", "compilation"},
    {Activity::custom, "custom", "the program's own phases", "custom"},
    {Activity::between_steps, "between_steps", "between steps", "other"},
    {Activity::stall, "stall", "stall", "stall"},
    {Activity::end, "end", "end", "end"},
    {Activity::other_nodes, "other_nodes", "nodes that do not train", "other_nodes"},
});

constexpr const ActivityNames& names_of(Activity activity) {
  return activities[std::size_t(activity)];
}

/// Returns the activity of a phase in a record. Waiting gives `wait_unknown`.
Activity activity_of(std::string_view phase);

bool is_waiting(Activity activity);  ///< for other ranks
bool is_compute(
    Activity activity);            ///< passes, inference, the update, and the program's own phases
bool is_pause(Activity activity);  ///< evaluations, checkpoints, and the waiting for them
bool is_in_loop(Activity activity);  ///< from a rank's first phase to its last, less `wait_start`
bool is_in_step(Activity activity);  ///< the loop without its pauses, stalls and compilation

/// An energy of a label that the run has no total of is 0; see `Run::has`.
struct Cost {
  base::Seconds time{0};  ///< The times of several ranks are added up.
  base::Joules measured = {}, modelled = {}, simulated = {};

  base::Joules& energy(energy::Label label);
  base::Joules energy(energy::Label label) const;
  Cost& operator+=(const Cost& other);
  friend Cost operator+(Cost sum, const Cost& other) { return sum += other; }
  Cost operator*(double factor) const;
};

class Attribution {
 public:
  Cost& operator[](Activity activity) { return costs_[std::size_t(activity)]; }
  const Cost& operator[](Activity activity) const { return costs_[std::size_t(activity)]; }
  Attribution& operator+=(const Attribution& other);

  /// Whether the activity took any time or energy.
  bool has(Activity activity) const;
  Cost sum(bool (*is_wanted)(Activity)) const;
  Cost total() const;

 private:
  std::array<Cost, activities.size()> costs_ = {};
};

}  // namespace parajoule::run

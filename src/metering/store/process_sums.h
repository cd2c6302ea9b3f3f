#pragma once

// The steps and phases of one training process, summed over blocks of steps. The blocks depend
// only on the steps' places, so they match on all ranks without a common clock.

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "metering/energy/curve.h"
#include "metering/store/rows.h"

namespace parajoule::store {

struct StepBlock {
  std::int64_t steps = 0, steps_with_samples = 0, samples = 0, sent_bytes = 0;
  std::int64_t last_number = 0;                   ///< as in `Step::step`
  std::int64_t evaluations = 0, checkpoints = 0;  ///< the steps that follow one
  base::Seconds end{0}, waited{0};
  base::Seconds longest{0};  ///< step, without its pauses
  /// Each of `ProcessSums::phase_names` has its seconds here, and then its joules by source.
  std::vector<double> phases = {};

  StepBlock& operator+=(const StepBlock& later);
};

/// A step of the sample from which the causes of waiting are found.
struct SampledStep {
  std::int64_t place = 0, samples = 0;
  base::Seconds whole{0}, waited{0}, data_wait{0}, between_steps{0}, paused{0};
};

/// A moment, with each source's joules since its first reading.
struct EnergyMark {
  base::Seconds at{0};
  std::vector<double> joules = {};
};

/// A step that took far longer than those before it, without a pause that would explain it.
struct LongStep {
  EnergyMark begin = {}, end = {};
  base::Seconds excess{0};
  std::int64_t place = 0;
  std::size_t phase = 0;           ///< that took longest
  std::vector<double> spent = {};  ///< its seconds and joules
};

struct ProcessSums {
  /// The places of these among `phase_names` are fixed. Waits of a second or more have their own
  /// sums, because meters show their true power, while short ones blur with their neighbours.
  enum Phases : std::uint8_t {
    evaluation,
    checkpoint,
    between_steps,
    data_wait,
    long_wait,
    short_wait
  };
  static constexpr std::int64_t usual_blocks = 256;
  static constexpr std::size_t most_long_steps = 256;

  std::vector<int> sources = {};
  std::vector<std::string> phase_names = {
      "evaluation",           "checkpoint", "other", "data_wait", "exposed_communication",
      "exposed_communication"};
  std::int64_t settling_steps = 0;  ///< A block ends after them.

  std::int64_t steps = 0;
  std::int64_t block_steps = 1;  ///< a power of two; the first blocks are shorter
  std::vector<StepBlock> blocks = {};
  StepBlock unfinished = {};  ///< the phases after the last step
  std::vector<SampledStep> sample = {};

  bool has_phases = false;
  EnergyMark begin = {}, end = {};  ///< of all phases
  EnergyMark last_step = {}, last_checkpoint = {};
  std::int64_t saved_steps = 0;  ///< before the last checkpoint
  base::Seconds usual_step{0}, longest_pause{0};
  std::vector<LongStep> long_steps = {};  ///< the longest, if there are too many

  /// Takes later rows, each kind in the order of time. `curves` are those of `sources`.
  void add(std::span<const Phase* const> phases, std::span<const Step* const> later_steps,
           std::span<const energy::RecentCurve* const> curves = {});

  /// Makes the blocks at least so long, and the sample as much thinner.
  void coarsen(std::int64_t least_block_steps);
  void shift(base::Seconds later);

  /// Returns the seconds and joules of a phase in a block; nothing if it took no time.
  std::span<const double> sums_of(const StepBlock& block, std::size_t phase) const;
  /// A step that takes longer than this without a pause is a stall.
  base::Seconds stall_threshold() const;

  /// Calls `visit` with each mark of `sums`.
  static void each_mark(auto& sums, const auto& visit) {
    for (auto* mark : {&sums.begin, &sums.end, &sums.last_step, &sums.last_checkpoint})
      visit(*mark);
    for (auto& step : sums.long_steps)
      for (auto* mark : {&step.begin, &step.end}) visit(*mark);
  }
};

}  // namespace parajoule::store

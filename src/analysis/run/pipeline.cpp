#include "analysis/run/pipeline.h"

#include <algorithm>
#include <utility>

#include "analysis/run/diagnose.h"

namespace parajoule::run {
namespace {

using base::Seconds;
using Computing = std::vector<Seconds>;  ///< of each rank in one step
using Replicas = std::vector<std::size_t>;

/// Returns the ranks' times in a step of the sample; nothing if one lacks it, or has stalled in it.
std::vector<StepTimes> sampled_step(std::span<const store::ProcessSums* const> ranks,
                                    std::int64_t place) {
  std::vector<StepTimes> times;
  for (const store::ProcessSums* sums : ranks) {
    const auto step = std::ranges::lower_bound(sums->sample, place, {}, &store::SampledStep::place);
    if (step == sums->sample.end() || step->place != place ||
        step->whole - step->paused > sums->stall_threshold())
      return {};
    const Seconds rest = step->waited + step->data_wait + step->between_steps + step->paused;
    times.push_back({.whole = step->whole,
                     .waited = step->waited,
                     .data_wait = step->data_wait,
                     .compute = std::max(step->whole - rest, Seconds(0)),
                     .between_steps = step->between_steps,
                     .evaluation = step->paused});
  }
  return times;
}

/// The steps of a pipeline, and how long they would take with other times for computing.
class PipelineReplay {
 public:
  PipelineReplay(std::span<const store::ProcessSums* const> sums, const Training& training) {
    for (std::size_t i = 0; i < training.ranks.size(); ++i)
      stages_[training.ranks[i].stage.value_or(0)].push_back(i);
    const Rank& first = training.ranks.front();
    const std::int64_t warm_up = first.settled_steps > 0 ? first.steps - first.settled_steps : 0;
    for (const store::SampledStep& step : sums.front()->sample)
      if (step.place >= warm_up) add(sampled_step(sums, step.place));
    std::vector<double> unchanged(training.ranks.size(), 1);
    observed_ = load_with(unchanged, [](Computing&) {});
    if (observed_.others > Seconds(0)) filling_ = std::min(1.0, idle() / observed_.others);
    if (training.conditions && training.conditions->passes_per_step >= 2)
      even_filling_ = 1 / training.conditions->passes_per_step;
  }

  bool has_steps() const { return !steps_.empty() && observed_.busiest > Seconds(0); }
  const std::map<int, Replicas>& stages() const { return stages_; }

  /// Returns the mean of some ranks' computing in a step.
  Seconds computing(const Replicas& ranks) const {
    Seconds sum{0};
    for (const Computing& step : steps_)
      for (const std::size_t rank : ranks) sum += step[rank];
    return sum / double(steps_.size() * ranks.size());
  }

  Seconds bubble() const { return idle() / double(steps_.size()); }

  /// Returns by how much a step would be shorter if each rank's computing took `factors` times as
  /// long. Under 1F1B, a slow early stage fills a part of the bubble, which then comes back. Some
  /// schedules have less of a bubble than that, so at least half of the gain stays.
  Seconds gain_with(std::span<const double> factors) const {
    const Load load = load_with(factors, [](Computing&) {});
    const Seconds gain = gain_of(load);
    return (gain - std::clamp(-excess_idle(load), Seconds(0), gain / 2)) / double(steps_.size());
  }

  /// Returns the same if the replicas of a stage shared each step's work equally, and then the part
  /// of the bubble that would go too. A rank takes its `slowness` times as long for its work.
  std::pair<Seconds, Seconds> gains_of_equal_batches(std::span<const double> slowness) const {
    const Load load = load_with(slowness, [&](Computing& step) {
      for (const auto& [stage, replicas] : stages_) {
        Seconds work{0};
        for (const std::size_t rank : replicas) work += step[rank] / slowness[rank];
        for (const std::size_t rank : replicas) step[rank] = work / double(replicas.size());
      }
    });
    // Uneven replicas have uneven microbatches, which widen the bubble. So do slow messages, and
    // therefore the bubble gives up no more than the replicas themselves have shown.
    const Seconds gain = gain_of(load);
    const Seconds in_bubble =
        std::clamp(excess_idle(load), Seconds(0), gain > least_share * time_ ? gain : Seconds(0));
    return {gain / double(steps_.size()), in_bubble / double(steps_.size())};
  }

 private:
  /// These are sums over the steps. A stage counts with its slowest replica.
  struct Load {
    Seconds busiest{0}, others{0};
  };

  void add(std::span<const StepTimes> step) {
    if (step.empty()) return;
    time_ -= divide_pipeline_waits(step, [](std::size_t, Wait) {});
    Computing& computing = steps_.emplace_back();
    for (const StepTimes& rank : step) {
      time_ += rank.whole / double(step.size());
      computing.push_back(rank.compute);
    }
  }

  Load load_with(std::span<const double> factors,
                 const std::function<void(Computing&)>& change) const {
    Load load;
    for (Computing step : steps_) {
      change(step);
      Seconds busiest{0};
      for (const auto& [stage, replicas] : stages_) {
        Seconds slowest{0};
        for (const std::size_t rank : replicas)
          slowest = std::max(slowest, step[rank] * factors[rank]);
        load.others += std::min(busiest, slowest);
        busiest = std::max(busiest, slowest);
      }
      load.busiest += busiest;
    }
    return load;
  }

  Seconds idle() const { return std::max(time_ - observed_.busiest, Seconds(0)); }

  Seconds gain_of(const Load& load) const {
    const Seconds gain =
        observed_.busiest - load.busiest + filling_ * (observed_.others - load.others);
    return std::max(gain, Seconds(0));
  }

  /// Returns how much longer the busiest stage would wait than with equal microbatches under GPipe;
  /// 0 if their number is unknown.
  Seconds excess_idle(const Load& load) const {
    if (!even_filling_) return Seconds(0);
    return idle() - filling_ * (observed_.others - load.others) - *even_filling_ * load.others;
  }

  std::map<int, Replicas> stages_;
  std::vector<Computing> steps_;
  Seconds time_{0};  ///< of all steps, without their delays
  Load observed_;
  double filling_ = 0;
  std::optional<double> even_filling_;
};

/// Returns each stage's computing on the replicas that are not slow, and sets `slowness` of the
/// others.
std::map<int, Seconds> usual_computing(const PipelineReplay& replay, const Training& training,
                                       std::span<double> slowness) {
  std::map<int, Seconds> stages;
  for (const auto& [stage, replicas] : replay.stages()) {
    Replicas slow, others;
    for (const std::size_t place : replicas) {
      const int rank = training.ranks[place].rank;
      (std::ranges::contains(training.slow_ranks, rank, &SlowRank::rank) ? slow : others)
          .push_back(place);
    }
    const Seconds usual = stages[stage] = replay.computing(others.empty() ? replicas : others);
    for (const std::size_t place : slow)
      if (usual > Seconds(0)) slowness[place] = std::max(1.0, replay.computing({place}) / usual);
  }
  return stages;
}

/// A stage is long if it lies at least half as far above the mean as the longest.
void name_long_stages(const std::map<int, Seconds>& stages, Seconds mean, PipelineLosses& losses) {
  for (const auto& [stage, time] : stages) losses.longest = std::max(losses.longest, time);
  Seconds others{0};
  for (const auto& [stage, time] : stages)
    if (time > (mean + losses.longest) / 2)
      losses.long_stages.push_back(stage);
    else
      others += time;
  const std::size_t count = stages.size() - losses.long_stages.size();
  losses.other_stages = others / double(std::max<std::size_t>(1, count));
}

}  // namespace

Seconds divide_pipeline_waits(std::span<const StepTimes> step,
                              const std::function<void(std::size_t, Wait)>& take) {
  constexpr std::pair<Seconds StepTimes::*, Activity> causes[] = {
      {&StepTimes::evaluation, Activity::wait_evaluation},
      {&StepTimes::checkpoint, Activity::wait_checkpoint},
      {&StepTimes::data_wait, Activity::wait_data},
      {&StepTimes::between_steps, Activity::wait_between_steps}};
  std::vector<Seconds> left;
  for (const StepTimes& rank : step) left.push_back(rank.waited);
  Seconds delays{0};
  for (const auto& [own, cause] : causes) {
    // A step was delayed only as far as every rank has lost that time.
    Seconds delay = std::ranges::max(step, {}, own).*own;
    for (std::size_t i = 0; i < step.size(); ++i) delay = std::min(delay, left[i] + step[i].*own);
    for (std::size_t i = 0; i < step.size(); ++i) {
      const Seconds time = std::max(delay - step[i].*own, Seconds(0));
      take(i, {cause, time});
      left[i] -= time;
    }
    delays += delay;
  }
  for (std::size_t i = 0; i < step.size(); ++i) take(i, {Activity::wait_pipeline, left[i]});
  return delays;
}

std::optional<PipelineLosses> pipeline_losses(std::span<const store::ProcessSums* const> sums,
                                              const Training& training) {
  const PipelineReplay replay(sums, training);
  if (!replay.has_steps() || replay.stages().size() < 2) return {};
  std::vector<double> slowness(sums.size(), 1), mended(sums.size()), balanced(sums.size());
  const std::map<int, Seconds> stages = usual_computing(replay, training, slowness);
  Seconds mean{0};
  for (const auto& [stage, time] : stages) mean += time / double(stages.size());
  std::vector<double> both(sums.size());
  for (std::size_t i = 0; i < sums.size(); ++i) {
    const Seconds usual = stages.at(training.ranks[i].stage.value_or(0));
    mended[i] = 1 / slowness[i];
    balanced[i] = usual > Seconds(0) ? mean / usual : 1;
    both[i] = mended[i] * balanced[i];
  }
  const auto [among_replicas, in_bubble] = replay.gains_of_equal_batches(slowness);
  PipelineLosses losses{.bubble = replay.bubble() - in_bubble,
                        .unequal_stages = replay.gain_with(balanced),
                        .uneven_batches = among_replicas + in_bubble,
                        .slow_ranks = replay.gain_with(mended)};
  losses.slow_ranks_if_balanced = replay.gain_with(both) - losses.unequal_stages;
  name_long_stages(stages, mean, losses);
  return losses;
}

}  // namespace parajoule::run

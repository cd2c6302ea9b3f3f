#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/thread_time.h"
#include "runs/launch/run_folder.h"
#include "training/nn/archived.h"
#include "training/train/training.h"

namespace parajoule::train {
namespace {

bool keeps_a_copy(const Job& job) {
  if (job.simulated) return false;  // No rank can be lost.
  if (job.group.rank() == 0) return job.group.size() > 1;
  const std::vector<int> node = job.group.nodes().node;
  const auto far = std::ranges::find_if(
      job.trainers, [&](int rank) { return node[std::size_t(rank)] != node.front(); });
  return job.group.rank() == (far == job.trainers.end() ? job.trainers.back() : *far);
}

bool is_a_lost_rank(const std::exception& error) {
  const auto* ours = dynamic_cast<const base::Error*>(&error);
  return ours != nullptr && ours->fault == base::Fault::peer &&
         dynamic_cast<const AgreedEnd*>(ours) == nullptr;
}

std::string without_rescue(const std::string& folder) {
  const auto checkpoint = launch::newest_checkpoint(folder);
  return "a split model cannot be saved without all its ranks; the same command " +
         (checkpoint ? "resumes from " + checkpoint->string()
                     : "resumes from a checkpoint if a host has one, but this host has none");
}

}  // namespace

Rescue::Rescue(Job& job) : job_(job), keeps_(keeps_a_copy(job)) {
  buffers_.nest("model", nn::lend_buffers(job.model.net));
  if (!on_cpus()) least_interval_ = std::chrono::minutes(1);  // A copy stops the GPU.
}

void Rescue::keep(const Position& position) {
  if (keeps_ && monotonic_now() >= due_) renew(position);
}

void Rescue::renew(const Position& position) {
  if (!job_.model.can_be_saved_alone()) return;
  if (job_.traits.one_model && on_cpus()) {
    base::Archive schedule;
    job_.rate.save(schedule);
    last_step_ = LastStep{position, buffers_.owning()};
    return last_step_->state.nest("schedule", schedule);
  }
  // Ranks that meet after unequal numbers of steps can start anew only between two rounds.
  const std::int64_t steps = position.steps + std::ssize(position.ahead);
  if (steps == 0 || (job_.traits.pace == methods::Pace::own ? position.steps == 0
                                                            : steps % job_.rounds.length != 0))
    return;
  job_.device->drain();
  const base::Seconds before = base::thread_cpu_time();
  if (job_.worker.weights().finite() && job_.worker.buffers().finite()) {
    copy_.reset();
    Checkpoint lent = gather_alone(job_, position);
    lent.shared = lent.shared.owning();
    copy_ = std::move(lent);
  }
  constexpr double share_of_time = 0.005;
  due_ = monotonic_now() +
         std::max(least_interval_, (base::thread_cpu_time() - before) / share_of_time);
}

std::optional<Checkpoint> Rescue::take() {
  const auto last = std::exchange(last_step_, std::nullopt);
  if (!last) return std::exchange(copy_, std::nullopt);
  if (!job_.worker.weights().finite() || !job_.worker.buffers().finite()) return std::nullopt;
  Checkpoint live = gather_alone(job_, last->position);
  base::Archive& all = live.shared;
  std::erase_if(all.entries(),
                [](const auto& entry) { return entry.first.starts_with("schedule."); });
  for (const auto& [name, entry] : last->state.entries()) all.entries()[name] = entry;
  return live;
}

std::optional<std::string> Rescue::save(const std::exception& error,
                                        const Checkpoints& checkpoints) {
  const bool same_disk =
      dynamic_cast<const Unwritten*>(&error) != nullptr && job_.group.nodes().count() == 1;
  if (!is_a_lost_rank(error) || same_disk) return std::nullopt;
  if (!job_.model.can_be_saved_alone() && job_.group.rank() == 0)
    return without_rescue(job_.experiment.folder);
  return write(checkpoints,
               "start the same command again to resume, with this host among the ranks");
}

std::optional<std::string> Rescue::save_now(const Position& position,
                                            const Checkpoints& checkpoints) {
  renew(position);
  return write(checkpoints,
               "a full checkpoint follows when this rank has caught up with the others");
}

std::optional<std::string> Rescue::write(const Checkpoints& checkpoints, std::string_view advice) {
  auto copy = take();
  if (!copy) return std::nullopt;
  const std::int64_t steps = copy->shared.whole("position.steps");
  // One rank's copy lacks the state of most methods, which is worth more than a little work.
  const base::Seconds least_gain = std::chrono::minutes(job_.traits.gradients_only ? 0 : 2);
  try {
    const auto file = checkpoints.save_alone(std::move(*copy), least_gain);
    if (!file) return std::nullopt;
    return fmt::format("saved the weights after step {} in {}; {}", steps, file->string(), advice);
  } catch (const std::exception& failure) {
    return fmt::format("the steps since the last checkpoint are not saved: {}", failure.what());
  }
}

}  // namespace parajoule::train

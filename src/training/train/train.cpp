#include "training/train/train.h"

#include <optional>
#include <span>
#include <vector>

#include <fmt/format.h>

#include "parallel/comm/everyone.h"
#include "training/train/convolutions.h"
#include "training/train/device_choice.h"
#include "training/train/steps.h"
#include "training/train/task_of.h"
#include "training/train/training.h"

namespace parajoule::train {
namespace {

void save_checkpoint(Training& run, Checkpoints::Need need) {
  const auto span = run.job.phases.enter(Phase::checkpoint);
  run.job.device->drain();
  run.nan.check_weights(run.at.steps);
  Checkpoint checkpoint = gather(run.job, run.at);
  run.job.device->poll();
  run.checkpoints.save(std::move(checkpoint), need);
}

bool anyone_stops(Training& run) {
  const auto waiting = run.job.phases.enter(Phase::exposed_communication);
  return run.any_rank_is_asked_to_stop();
}

/// The training loop. It ends when the run is done or is stopped.
void loop(Training& run, Elasticity& elasticity) {
  std::optional<Steps> steps;
  if (run.job.part.trains) steps.emplace(run, elasticity);
  if (run.experiment.keep_best && run.at.steps > 0)
    if (const auto damage = collect_best(run.experiment.folder, run.control); !damage.empty())
      run.recorder.note(store::Severity::warning, damage);
  std::optional<Best> best;
  if (run.experiment.keep_best && (run.control.rank() == 0 || run.job.held.split()))
    best.emplace(run.experiment.folder);
  if (best && run.job.held.split()) best->agree(run.control);
  while (!run.done()) {
    Meeting meeting{};
    run.job.driver.train([&] { meeting = steps->take(); });
    switch (tell_servers(run, meeting)) {
      case Meeting::checkpoint:
        save_checkpoint(run, Checkpoints::Need::later);
        break;
      case Meeting::interim:
        if (!evaluate_within_epoch(run, best)) return;
        break;
      case Meeting::evaluation:
        if (!evaluate_epoch(run, best) || (!run.done() && anyone_stops(run))) return;
        break;
      case Meeting::stop:
        return;
    }
  }
}

/// Collective. Records how stale each rank's gradients were, as the settings `staleness.R.*`.
void record_staleness(Training& run) {
  enum Column : std::size_t { mean, most, lead, dropped, width };
  constexpr double unknown = -1;
  std::vector<double> table(std::size_t(run.control.size()) * width, unknown);
  const auto row_of = [&](int rank) {
    return std::span(table).subspan(std::size_t(rank) * width, width);
  };
  for (const methods::Staleness& of : run.job.driver.method().staleness()) {
    if (of.gradients == 0) continue;
    const std::span<double> row = row_of(of.rank);
    row[mean] = double(of.sum) / double(of.gradients);
    row[most] = double(of.most);
    if (of.lead) row[lead] = double(*of.lead);
    if (of.dropped) row[dropped] = double(*of.dropped);
  }
  // Each of several servers counts for itself.
  run.control.maximum(base::Vector(std::span(table)));
  for (int rank = 0; rank < run.control.size(); ++rank)
    for (const auto& [column, name] :
         {std::pair{mean, "mean"}, {most, "max"}, {lead, "lead"}, {dropped, "dropped"}})
      if (const double value = row_of(rank)[column]; value != unknown)
        run.recorder.found(fmt::format("staleness.{}.{}", rank, name),
                           fmt::format("{:.{}g}", value, column == mean ? 6 : 15));
}

/// Collective. Servers have no steps in the record, so their traffic is a setting.
void record_server_traffic(Training& run) {
  if (run.job.all_train()) return;
  std::vector<double> sent(std::size_t(run.control.size()));
  sent[std::size_t(run.control.rank())] = double(run.job.group.traffic().bytes);
  run.control.all_reduce(base::Vector(std::span(sent)));
  for (int rank = 0; rank < run.control.size(); ++rank)
    if (run.job.rounds.steps[std::size_t(rank)] == 0)
      run.recorder.found(fmt::format("rank.{}.sent_bytes", rank),
                         fmt::format("{:.0f}", sent[std::size_t(rank)]));
}

Outcome conclude(Training& run, bool elastic) {
  record_server_traffic(run);
  run.nan.see_last_weights(run.at.steps);
  if (run.done()) run.job.finish();
  save_checkpoint(run, Checkpoints::Need::now);
  run.job.device->finish();
  record_staleness(run);
  run.recorder.found_here(run.job.device->facts());
  if (run.done()) run.nan.fail_if_any_was_fenced();
  const char* by = elastic ? "a signal or a change of ranks" : "a signal";
  run.recorder.finish(
      run.done() ? store::State::done : store::State::stopped,
      run.done() ? "" : fmt::format("stopped by {} after step {}", by, run.at.steps));
  return {.stopped = !run.done(), .steps = run.at.steps, .record = run.recorder.path()};
}

Outcome train_to_end(Training& run, Elasticity& elasticity, const Hardware& hardware) {
  try {
    elasticity.begin();
    choose_convolutions(run, hardware.memory);
    share_by_speed(run);
    loop(run, elasticity);
    return conclude(run, elasticity.on());
  } catch (const base::Error& error) {
    if (error.fault == base::Fault::peer) run.job.device->throw_own_failure();
    throw;
  }
}

/// The meters then take only the ranks' GPUs. A MIG instance keeps the name that NVML knows it by.
Hardware narrowed(Hardware hardware, const DeviceChoice& choice) {
  std::optional<std::string>& visible = hardware.machine.gpus.cuda;
  if (choice.gpu && !visible.value_or("").starts_with("MIG-")) visible = choice.gpu->uuid;
  return hardware;
}

std::unique_ptr<Job> make_job(const experiment::Experiment& experiment, comm::Communicator& world,
                              const DeviceChoice& choice, Recorder& recorder) {
  recorder.found("device_used", choice.gpu ? "cuda" : "cpu");
  if (world.rank() == 0 && !choice.remark.empty())
    recorder.note(store::Severity::note, choice.remark);
  if (!choice.gpu) return std::make_unique<Job>(experiment, world);
  std::unique_ptr<Job> job;
  try {
    explaining_gpu_errors(
        experiment, [&] { job = std::make_unique<Job>(experiment, world, choice.gpu->index); });
  } catch (const std::exception& error) {
    recorder.fail(error.what());
    throw;
  }
  recorder.found_here(job->device->facts());
  return job;
}

/// With a `handover` it is one generation of an elastic run. The record says why it throws.
Outcome run_rank(const experiment::Experiment& experiment, comm::Communicator& world,
                 Reporter& reporter, const AskedToStop& asked_to_stop, const Hardware& hardware,
                 Handover* handover) {
  const auto control = world.group(everyone(world));
  const DeviceChoice choice = choose_device(experiment, hardware.machine, *control);
  Recorder recorder(experiment, *control, reporter, narrowed(hardware, choice));
  const std::unique_ptr<Job> made = make_job(experiment, world, choice, recorder);
  Job& job = *made;
  Training run{experiment, reporter, asked_to_stop, *control, recorder, job};
  if (output_for(*job.training) == nn::Output::tokens)
    recorder.found("tokens_per_sample", fmt::to_string(job.training->shape().width));
  job.batches.on_taken([&](const data::Loader::Batch& batch) { recorder.damage(batch); });
  run.checkpoints.before_commit([&] { job.fault.reach(FaultPlace::checkpoint, run.at.steps); });
  run.checkpoints.on_unwritten([&](auto why) { recorder.unwritten_checkpoint(why); });
  Elasticity elasticity(run, handover);
  try {
    Outcome outcome;
    explaining_gpu_errors(experiment, [&] { outcome = train_to_end(run, elasticity, hardware); });
    elasticity.hand_over();
    return outcome;
  } catch (const std::exception& error) {
    const bool survives = elasticity.survives(error);
    recorder.fail(error.what(), survives ? store::State::stopped : store::State::failed);
    // An elastic run saves too, because rank 0 may be lost before the next generation trains.
    const auto saved = run.rescue.save(error, run.checkpoints);
    if (saved && !survives) reporter.note(*saved);
    if (survives) elasticity.hand_over();
    throw;
  }
}

}  // namespace

Outcome run(const experiment::Experiment& experiment, comm::Communicator& group, Reporter& reporter,
            const AskedToStop& asked_to_stop, const Hardware& hardware) {
  return run_rank(experiment, group, reporter, asked_to_stop, hardware, nullptr);
}

Outcome run_generation(experiment::Experiment experiment, comm::Communicator& group,
                       const Generation& generation) {
  // The record says what holds for these ranks.
  experiment.ranks = group.size();
  experiment.local_batch_size = (experiment.global_batch_size + group.size() - 1) / group.size();
  for (experiment::Setting& row : experiment.settings) {
    if (row.key == "ranks") row.value = fmt::to_string(experiment.ranks);
    if (row.key == "local_batch_size") row.value = fmt::to_string(experiment.local_batch_size);
  }
  return run_rank(experiment, group, generation.reporter, generation.asked_to_stop,
                  generation.hardware, &generation.handover);
}

}  // namespace parajoule::train

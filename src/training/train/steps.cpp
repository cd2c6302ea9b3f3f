#include "training/train/steps.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

namespace parajoule::train {

Steps::Steps(Training& run, Elasticity& elasticity)
    : run_(run), elasticity_(elasticity), agreement_(*job_.together, job_.traits.drift) {}

Meeting Steps::take() {
  if (!reading_) begin_epoch();
  const std::int64_t every = run_.experiment.checkpoint_every_steps;
  checkpoint_ = false;
  while (at_.step < steps_of_epoch_ && !run_.steps_are_done() && !stop_ && !checkpoint_) {
    take_step();
    if (every > 0 && at_.steps % every == 0) checkpoint_ = true;
  }
  auto waiting = job_.phases.enter(Phase::exposed_communication);
  const std::vector<Standing> standings = agreement_.drain();
  waiting.end();
  for (const Standing& standing : standings) absorb(standing);
  if (!stop_ && checkpoint_ && at_.step < steps_of_epoch_) return Meeting::checkpoint;
  if (reading_) end_epoch();
  return stop_ ? Meeting::stop : Meeting::evaluation;
}

void Steps::begin_epoch() {
  shares_ = job_.shards(at_.epoch, at_.steps - at_.step);
  steps_of_epoch_ = shares_.steps();
  reading_ = at_.step < steps_of_epoch_ && !run_.steps_are_done();
  if (reading_) job_.begin_epoch(shares_, at_.epoch, at_.step);
}

void Steps::end_epoch() {
  reading_ = false;
  job_.batches.end();
  if (at_.loss_samples == 0 && !stop_)
    end_together(*job_.together, job_.together->rank() == 0, base::Fault::input,
                 "no sample of the training set can be read; the record lists the causes");
}

void Steps::take_step() {
  const bool takes = shares_.takes(at_.step);
  if (takes) compute();
  ++at_.step;
  ++at_.steps;
  pace_.took(monotonic_now());
  const double samples = takes ? double(job_.worker.samples()) : 0;
  const double loss = takes ? job_.worker.loss_sum() : 0;
  run_.nan.see(at_.steps, std::isfinite(loss));
  const bool counts = takes && std::isfinite(loss);
  auto agreeing = job_.phases.enter(Phase::exposed_communication);
  const auto agreed = agreement_.say({.samples = counts ? samples : 0,
                                      .loss = counts ? loss : 0,
                                      .wrong = counts ? job_.worker.wrong().value_or(0) : 0,
                                      .stop = double(run_.asked_to_stop()),
                                      .not_a_number = double(run_.nan.lost()),
                                      .checkpoint = double(checkpoint_is_old())});
  agreeing.end();
  if (takes) record(std::int64_t(samples));
  if (agreed) absorb(*agreed);
}

void Steps::compute() {
  job_.group.begin_step(at_.steps);
  auto waiting = job_.phases.enter(Phase::data_wait);
  job_.fault.reach(FaultPlace::data, at_.steps);
  const data::Loader::Batch batch = job_.batches.take();
  waiting.end();
  elasticity_.begin_step();
  job_.worker.begin_step(batch, job_.axes, progress(batch.count));
  job_.driver.step();
  elasticity_.end_step();
}

methods::Progress Steps::progress(std::int64_t samples) {
  const experiment::Experiment& experiment = run_.experiment;
  // A rank knows what the others have unless bad samples are skipped. Ranks that do not meet in
  // every step count what was planned even then.
  auto of_all = std::int64_t(shares_.whole(at_.step).size());
  if (experiment.on_bad_sample == data::OnBadSample::skip && job_.one_pace() &&
      job_.traits.pace == methods::Pace::common) {
    const auto waiting = job_.phases.enter(Phase::exposed_communication);
    of_all = std::int64_t(job_.together->all_reduce(double(samples)));
  }
  const std::int64_t taken = shares_.taken(at_.step);
  return {
      .step = shares_.own_steps(at_.step),
      .epoch = at_.epoch,
      .samples = samples,
      .samples_of_all = of_all,
      .batch = (shares_.global_batch_size + shares_.ranks - 1) / shares_.ranks,
      .learning_rate = job_.rate.at({.epochs = at_.epoch, .samples = taken, .of = shares_.samples}),
      .loss = at_.last_loss,
      .epochs = experiment.epochs,
      .last_of_epoch = at_.step + 1 == steps_of_epoch_ || at_.steps + 1 == experiment.steps,
      .seed = experiment.seed};
}

void Steps::record(std::int64_t samples) {
  const base::Seconds waited = job_.phases.total(Phase::exposed_communication);
  const std::uint64_t sent = job_.group.traffic().bytes;
  run_.recorder.step({.rank = run_.control.rank(),
                      .step = at_.steps - 1,
                      .seconds = run_.recorder.now(),
                      .samples = samples,
                      .loss = job_.worker.loss_sum() / double(samples),  // NaN without samples
                      .sent_bytes = std::int64_t(sent - std::exchange(sent_, sent)),
                      .waited = waited - std::exchange(waited_, waited)},
                     job_.phases.take());
}

void Steps::absorb(const Standing& standing) {
  run_.nan.judge(standing.not_a_number);
  at_.loss_sum += standing.loss;
  at_.loss_samples += standing.samples;
  if (standing.stop > 0) stop_ = true;
  if (standing.checkpoint > 0) checkpoint_ = true;
  pace_.add(standing);
  if (run_.control.rank() == 0) show();
}

/// The live line. A sample that is only evaluated counts as a third of one that is trained on.
void Steps::show() {
  const experiment::Experiment& experiment = run_.experiment;
  const std::int64_t steps_left = experiment.steps
                                      ? *experiment.steps - at_.steps
                                      : std::numeric_limits<std::int64_t>::max() - at_.step;
  const auto samples = double(shares_.samples);
  const double evaluated =
      (double(job_.validation->size()) + (experiment.evaluate_training_set ? samples : 0)) / 3;
  const double to_last_epoch = double(experiment.epochs - at_.epoch) * (samples + evaluated) -
                               double(shares_.taken(at_.step));
  const double to_last_step = double(steps_left) * samples / double(steps_of_epoch_) + evaluated;
  run_.reporter.live(
      {.epoch = at_.epoch,
       .epochs = experiment.epochs,
       .step = at_.step,
       .steps = std::min(steps_of_epoch_, at_.step + steps_left),
       .loss = pace_.loss(),
       .top1_error = job_.worker.wrong() ? std::optional(pace_.top1_error()) : std::nullopt,
       .samples_per_second = pace_.samples_per_second(),
       .left = pace_.time_for(std::min(to_last_epoch, to_last_step)),
       .energy = run_.recorder.energy()});
}

/// Rank 0 decides it for all, because clocks differ.
bool Steps::checkpoint_is_old() const {
  const base::Seconds every = run_.experiment.checkpoint_every;
  return run_.control.rank() == 0 && every > base::Seconds(0) && run_.checkpoints.age() > every;
}

}  // namespace parajoule::train

#include "training/train/steps.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <span>
#include <utility>

namespace parajoule::train {

Steps::Steps(Training& run, Elasticity& elasticity)
    : run_(run),
      elasticity_(elasticity),
      agreement_(*job_.together, elasticity.on() ? Agreement::most_lead : job_.traits.drift,
                 {.unsummed = at_.ahead,
                  .summed = [this](const Standing& sum) { absorb(sum); },
                  .wants_meeting = [this] { return wants_meeting(); }}) {}

Meeting Steps::take() {
  if (!reading_) begin_epoch();
  const std::int64_t every = run_.experiment.checkpoint_every_steps;
  std::int64_t end = at_.steps - at_.step + steps_of_epoch_;
  end = std::min(end, run_.experiment.steps.value_or(end));
  const std::int64_t last = end;
  const std::int64_t between_evaluations = run_.experiment.evaluate_every_steps.value_or(0);
  for (const std::int64_t period : {every, between_evaluations})
    if (period > 0) end = std::min(end, at_.steps - at_.steps % period + period);
  checkpoint_ = false;
  while (at_.steps < end && !stop_ && !checkpoint_ && !interim_) {
    take_stretch(end - at_.steps);
    if (every > 0 && at_.steps % every == 0) checkpoint_ = true;
    interim_ = between_evaluations > 0 && at_.steps % between_evaluations == 0 && at_.steps < last;
  }
  if (!stop_ && checkpoint_ && at_.step < steps_of_epoch_) return Meeting::checkpoint;
  if (!stop_ && std::exchange(interim_, false)) return Meeting::interim;
  if (reading_) end_epoch();
  if (stop_) return Meeting::stop;
  // After a checkpoint at the end of an epoch, the next call takes no step and evaluates.
  return checkpoint_ ? Meeting::checkpoint : Meeting::evaluation;
}

void Steps::begin_epoch() {
  shares_ = job_.shards(at_.epoch, at_.steps - at_.step);
  steps_of_epoch_ = shares_.steps();
  reading_ = at_.step < steps_of_epoch_ && !run_.steps_are_done();
  if (reading_) job_.begin_epoch(shares_, at_.epoch, own_step());
}

void Steps::end_epoch() {
  reading_ = false;
  job_.batches.end();
  if (at_.loss_samples == 0 && !stop_)
    end_together(*job_.together, job_.together->rank() == 0, base::Fault::input,
                 "no sample of the training set can be read; the record lists the causes");
}

/// Takes at most so many steps, and then finds out what the ranks want.
void Steps::take_stretch(std::int64_t steps) {
  agreement_.begin(steps);
  const auto goes_on = [&] {
    const auto waiting = job_.phases.enter(Phase::exposed_communication);
    // A change of ranks goes on from the furthest one, so the ranks of an elastic run stay close.
    return agreement_.next(elasticity_.on() || is_coupled());
  };
  while (goes_on()) take_step();
  const auto waiting = job_.phases.enter(Phase::exposed_communication);
  job_.device->drain();
  const Standing late = std::exchange(counted_, {});
  std::array wishes{double(stop_), double(checkpoint_), double(run_.nan.lost()), late.samples,
                    late.loss};
  job_.together->all_reduce(base::Vector(std::span<double>(wishes)));
  stop_ = wishes[0] > 0;
  checkpoint_ = wishes[1] > 0;
  at_.loss_samples += wishes[3];
  at_.loss_sum += wishes[4];
  run_.nan.judge(wishes[2]);
}

/// Only rank 0 looks at the age of the checkpoint, because clocks differ.
bool Steps::wants_meeting() {
  const base::Seconds every = run_.experiment.checkpoint_every;
  stop_ = stop_ || run_.asked_to_stop();
  checkpoint_ =
      run_.control.rank() == 0 && every > base::Seconds(0) && run_.checkpoints.age() > every;
  return stop_ || checkpoint_ || run_.nan.has_news();
}

bool Steps::is_coupled() const {
  return job_.traits.pace != methods::Pace::own && !job_.driver.method().next_step_is_local();
}

void Steps::take_step() {
  // Whoever asked for the stop may not wait until a slow rank has caught up.
  if (stop_ && ++steps_since_stop_ == 3 && !run_.nan.lost())
    if (const auto saved = run_.rescue.save_now(at_, run_.checkpoints)) run_.reporter.note(*saved);
  const bool takes = shares_.takes(own_step());
  if (takes) {
    compute();
    count();
  }
  Standing own = std::exchange(counted_, {});
  const base::Seconds now = monotonic_now();
  own.seconds = (now - std::exchange(stepped_, now)).count() / job_.together->size();
  at_.ahead.push_back(own);
  run_.nan.lost() ? run_.rescue.skip() : run_.rescue.keep(at_);
  if (takes) record();
  job_.device->poll();
}

void Steps::compute() {
  job_.group.begin_step(own_steps());
  auto waiting = job_.phases.enter(Phase::data_wait);
  job_.fault.reach(FaultPlace::data, own_steps());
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
  auto of_all = std::int64_t(shares_.whole(own_step()).size());
  if (experiment.on_bad_sample == data::OnBadSample::skip && job_.one_pace() &&
      job_.traits.pace == methods::Pace::common && is_coupled()) {
    const auto waiting = job_.phases.enter(Phase::exposed_communication);
    of_all = std::int64_t(job_.together->all_reduce(double(samples)));
  }
  const std::int64_t taken = shares_.taken(own_step());
  return {
      .step = shares_.own_steps(own_step()),
      .epoch = at_.epoch,
      .samples = samples,
      .samples_of_all = of_all,
      .batch = (shares_.global_batch_size + shares_.ranks - 1) / shares_.ranks,
      .learning_rate = job_.rate.at({.epochs = at_.epoch, .samples = taken, .of = shares_.samples}),
      .loss = at_.last_loss,
      .epochs = experiment.epochs,
      .last_of_epoch = own_step() + 1 == steps_of_epoch_ || own_steps() + 1 == experiment.steps,
      .seed = experiment.seed};
}

/// A GPU delivers the loss some steps late. It then goes into the sum of a later step.
void Steps::count() {
  job_.device->when_done([this, step = own_steps(), losses = job_.worker.step_losses()](auto) {
    const Standing own = losses.sum();
    run_.nan.see(step + 1, std::isfinite(own.loss));
    if (std::isfinite(own.loss))
      counted_ = {counted_.samples + own.samples, counted_.loss + own.loss,
                  counted_.wrong + own.wrong};
  });
}

void Steps::record() {
  job_.device->when_done([this, step = own_steps() - 1, losses = job_.worker.step_losses(),
                          sent = job_.group.traffic().bytes](base::Seconds end) {
    const Standing own = losses.sum();
    const base::Seconds waited = job_.phases.total(Phase::exposed_communication);
    run_.recorder.step({.rank = run_.control.rank(),
                        .step = step,
                        .seconds = run_.recorder.time_of(end),
                        .samples = std::int64_t(own.samples),
                        .loss = own.loss / own.samples,  // NaN without samples
                        .sent_bytes = std::int64_t(sent - std::exchange(sent_, sent)),
                        .waited = waited - std::exchange(waited_, waited)},
                       job_.phases.take());
  });
}

void Steps::absorb(const Standing& standing) {
  ++at_.step;
  ++at_.steps;
  at_.loss_sum += standing.loss;
  at_.loss_samples += standing.samples;
  pace_.add(standing);
  if (run_.control.rank() == 0 && pace_.has_samples()) show();
  if (at_.ahead.size() > 1) run_.recorder.move();  // it may wait long for the others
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
  // The task is asked, because rank 0 of a pipeline sees no outputs.
  const bool classifies =
      std::ranges::count(job_.task->metrics(), "top1_error", &nn::Metric::name) > 0;
  run_.reporter.live({.epoch = at_.epoch,
                      .epochs = experiment.epochs,
                      .step = at_.step,
                      .steps = std::min(steps_of_epoch_, at_.step + steps_left),
                      .loss = pace_.loss(),
                      .top1_error = classifies ? std::optional(pace_.top1_error()) : std::nullopt,
                      .samples_per_second = pace_.samples_per_second(),
                      .left = pace_.time_for(std::min(to_last_epoch, to_last_step)),
                      .energy = run_.recorder.energy()});
}

}  // namespace parajoule::train

#include "training/train/train.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "training/train/beginning.h"
#include "training/train/keep_best.h"
#include "training/train/left.h"
#include "training/train/staleness.h"
#include "training/train/training.h"

namespace parajoule::train {

Outcome Training::run(Handover* handover) {
  try {
    if (!handover || !take_over(*handover, job_, at_, recorder_))
      begin(job_, at_, checkpoints_, recorder_);
    handover_ = handover;
    if (handover_) handover_->keep_weights(job_.worker.weights(), job_.worker.buffers());
    Outcome outcome = train();
    hand_over();
    return outcome;
  } catch (const std::exception& error) {
    const auto* ours = dynamic_cast<const base::Error*>(&error);
    const bool goes_on =
        handover && ours && ours->fault == base::Fault::peer && handover->goes_on();
    recorder_.fail(error.what(), goes_on ? store::State::stopped : store::State::failed);
    if (goes_on) hand_over();
    throw;
  }
}

void Training::hand_over() {
  if (!handover_) return;
  Position next = at_;
  next.step += within_step_;
  next.steps += within_step_;
  handover_->keep(state_to_hand_over(job_, next));
}

Outcome Training::train() {
  while (!done() && !stopping_) {
    train_epoch();
    if (!stopping_ && !evaluate_epoch()) stopping_ = true;
    if (!done() && !stopping_) stopping_ = anyone_stops();
  }
  if (job_.method.fences) lost_.see(at_.steps, job_.worker.weights().finite());
  if (done()) job_.finish();
  save(Checkpoints::Need::now);
  for (const auto& [key, value] : staleness_settings(*control_, job_.driver.method().staleness()))
    recorder_.found(key, value);
  if (done() && job_.method.fences) end_if_lost("; the other ranks have finished without this one");
  const char* by = handover_ ? "a signal or a change of ranks" : "a signal";
  recorder_.finish(done() ? store::State::done : store::State::stopped,
                   done() ? "" : fmt::format("stopped by {} after step {}", by, at_.steps));
  return {.stopped = !done(), .steps = at_.steps, .record = recorder_.path()};
}

void Training::train_epoch() {
  if (!trainers_) return serve_epoch();
  shares_ = job_.shards(at_.epoch, at_.steps - at_.step);
  steps_of_epoch_ = shares_.steps();
  if (steps_are_done()) return;
  job_.driver.resume();
  if (at_.step >= steps_of_epoch_) {  // only its evaluation is still to come
    meet(Meeting::evaluation);
    return;
  }
  job_.begin_epoch(shares_, at_.epoch, at_.step);
  while (at_.step < steps_of_epoch_ && !steps_are_done() && !stopping_) {
    take_step();
    if (checkpoint_is_due() && at_.step < steps_of_epoch_ && !stopping_) {
      meet(Meeting::checkpoint);
      save(Checkpoints::Need::later);
    }
  }
  job_.batches.end();
  agree();
  if (at_.loss_samples == 0 && !stopping_)
    end_together(*trainers_, job_.trainers.front(), base::Fault::input,
                 "no sample of the training set can be read; the record lists the causes");
  meet(Meeting::evaluation);
}

void Training::serve_epoch() {
  if (steps_are_done()) return;
  do {
    job_.driver.resume();
    if (meet(Meeting::evaluation) == Meeting::evaluation) return;
    save(Checkpoints::Need::later);
  } while (true);
}

/// Before all ranks do something together. Those that serve count no steps: they are told what it
/// is and where training stands.
Training::Meeting Training::meet(Meeting why) {
  job_.driver.pause();
  if (job_.all_train()) return why;
  const auto waiting = job_.phases.enter(Phase::exposed_communication);
  std::array told{double(why),  double(at_.step), double(at_.steps),
                  at_.loss_sum, at_.loss_samples, double(stopping_)};
  control_->broadcast(base::Vector(std::span<double>(told)), job_.trainers.front());
  at_.step = std::int64_t(told[1]);
  at_.steps = std::int64_t(told[2]);
  at_.loss_sum = told[3];
  at_.loss_samples = told[4];
  stopping_ = told[5] > 0;
  return Meeting(int(told[0]));
}

/// Steps are those of the quickest ranks: one that takes fewer has its part in deciding together
/// nevertheless, and need not wait for the others before its next batch.
void Training::take_step() {
  const bool takes = shares_.takes(at_.step);
  job_.driver.resume();
  if (takes) compute_step();
  ++at_.step;
  ++at_.steps;
  pace_.took(monotonic_now());

  const double samples = takes ? double(job_.worker.samples()) : 0;
  const double loss = takes ? job_.worker.loss_sum() : 0;
  lost_.see(at_.steps, std::isfinite(loss));
  const bool counts = takes && std::isfinite(loss);
  auto agreeing = job_.phases.enter(Phase::exposed_communication);
  const auto agreed = agreement_->say({.samples = counts ? samples : 0,
                                       .loss = counts ? loss : 0,
                                       .wrong = counts ? job_.worker.wrong().value_or(0) : 0,
                                       .stop = double(asked_to_stop_()),
                                       .not_a_number = double(lost_.is()),
                                       .checkpoint = double(is_old())});
  agreeing.end();
  if (takes) record_step(std::int64_t(samples));
  if (agreed) absorb(*agreed);
}

void Training::compute_step() {
  job_.group.begin_step(at_.steps);
  auto waiting = job_.phases.enter(Phase::data_wait);
  job_.fault.reach(FaultPlace::data, at_.steps);
  const data::Loader::Batch batch = job_.batches.take();
  waiting.end();
  within_step_ = true;
  job_.worker.begin_step(batch, job_.axes, progress(batch.count, samples_of_all(batch.count)));
  job_.driver.step();
  within_step_ = false;
  if (handover_) handover_->keep_weights(job_.worker.weights(), job_.worker.buffers());
}

/// Only when samples may be left out does a rank not know what the others have. Ranks that take
/// different steps, or do not wait for each other, do not meet in each: they count what was
/// planned.
std::int64_t Training::samples_of_all(std::int64_t own) {
  if (experiment_.on_bad_sample != data::OnBadSample::skip || !job_.one_pace() ||
      !job_.method.counts_samples(experiment_.strategy.settings))
    return std::int64_t(shares_.whole(at_.step).size());
  const auto waiting = job_.phases.enter(Phase::exposed_communication);
  return std::int64_t(trainers_->all_reduce(double(own)));
}

methods::Progress Training::progress(std::int64_t own_samples, std::int64_t of_all) const {
  const std::int64_t taken = shares_.taken(at_.step);
  return {
      .step = shares_.own_steps(at_.step),
      .epoch = at_.epoch,
      .samples = own_samples,
      .samples_of_all = of_all,
      .batch = (shares_.global_batch_size + shares_.ranks - 1) / shares_.ranks,
      .learning_rate = job_.rate.at({.epochs = at_.epoch, .samples = taken, .of = shares_.samples}),
      .loss = at_.last_loss,
      .epochs = experiment_.epochs,
      .last_of_epoch = at_.step + 1 == steps_of_epoch_ ||
                       (experiment_.steps && at_.steps + 1 == *experiment_.steps),
      .seed = experiment_.seed};
}

void Training::record_step(std::int64_t samples) {
  const base::Seconds waited = job_.phases.total(Phase::exposed_communication);
  const std::uint64_t sent = job_.group.traffic().bytes;
  recorder_.step({.rank = control_->rank(),
                  .step = at_.steps - 1,
                  .seconds = recorder_.now(),
                  .samples = samples,
                  .loss = job_.worker.loss_sum() / double(samples),  // of none: not a number
                  .sent_bytes = std::int64_t(sent - sent_),
                  .waited = waited - waited_},
                 job_.phases.take());
  waited_ = waited;
  sent_ = sent;
}

void Training::agree() {
  if (!agreement_) return;
  auto waiting = job_.phases.enter(Phase::exposed_communication);
  const std::vector<Standing> standings = agreement_->drain();
  waiting.end();
  for (const Standing& standing : standings) absorb(standing);
}

void Training::absorb(const Standing& standing) {
  if (standing.not_a_number >= (job_.method.fences ? trainers_->size() : 1)) end_if_lost("");
  if (standing.not_a_number > 0 && !std::exchange(fenced_, true) && control_->rank() == 0)
    recorder_.note(store::Severity::warning,
                   "the loss of a rank is not a number; the others go on without its weights");
  at_.loss_sum += standing.loss;
  at_.loss_samples += standing.samples;
  if (standing.stop > 0) stopping_ = true;
  if (standing.checkpoint > 0) due_ = true;
  pace_.add(standing);
  if (control_->rank() == 0) show();
}

void Training::end_if_lost(std::string_view outcome) {
  if (const auto first = lost_.first(*trainers_, control_->rank()))
    end_together(
        *trainers_, first->rank, base::Fault::not_a_number,
        fmt::format("the loss is not a number in step {} {}{}", first->step, remedy(), outcome));
}

/// Every rank of `knowing` knows that this is the end: one says why, and the others wait until it
/// has. Servers that do not know it may be in any collective of all ranks.
void Training::end_together(comm::Communicator& knowing, int rank, base::Fault fault,
                            const std::string& why) {
  if (control_->rank() == rank) throw base::Error(fault, why);
  while (true) knowing.barrier();  // until it throws what that rank said
}

std::string Training::remedy() const {
  return fmt::format(
      "(learning rate {:.3g}): lower the learning rate, lengthen its warm-up, or check the data",
      job_.worker.progress().learning_rate);
}

void Training::show() {
  const Left left = left_of(job_, at_);
  reporter_.live(
      {.epoch = at_.epoch,
       .epochs = experiment_.epochs,
       .step = at_.step,
       .steps = left.last_step,
       .loss = pace_.loss(),
       .top1_error = job_.worker.wrong() ? std::optional(pace_.top1_error()) : std::nullopt,
       .samples_per_second = pace_.samples_per_second(),
       .left = pace_.time_for(left.samples),
       .energy = recorder_.energy()});
}

bool Training::evaluate_epoch() {
  if (control_->rank() == 0) reporter_.evaluating(at_.epoch);
  shown_.clear();
  {
    const auto span = job_.phases.enter(Phase::evaluation);
    job_.fill_evaluated();
    if (experiment_.evaluate_training_set && !evaluate("training", *job_.training)) return false;
    const auto loss = evaluate("validation", *job_.validation);
    if (!loss) return false;
    job_.rate.epoch_ended(at_.epoch, *loss);
    if (best_ && best_->improves(*loss)) keep_best(*best_, job_, *loss, at_.epoch, recorder_);
  }
  if (control_->rank() == 0) reporter_.evaluated(at_.epoch, shown_);
  at_.last_loss = at_.loss_samples > 0 ? at_.loss_sum / at_.loss_samples : 0;
  at_.loss_sum = at_.loss_samples = 0;
  at_.step = 0;
  at_.evaluated_epoch = at_.epoch;
  at_.epoch = steps_are_done() ? experiment_.epochs : at_.epoch + 1;
  recorder_.phases(job_.phases.take());
  recorder_.write();
  return true;
}

std::optional<double> Training::evaluate(std::string_view set, const data::Dataset& dataset) {
  Evaluation evaluation = job_.evaluation(dataset, at_.epoch);
  const auto interrupted = [this] {
    job_.fault.reach(FaultPlace::evaluation, at_.steps);
    recorder_.move();
    return asked_to_stop_();
  };
  const auto taken = [this](const data::Loader::Batch& batch) { recorder_.damage(batch); };
  const auto scores = evaluation.run(job_.evaluated, {.interrupted = interrupted, .taken = taken});
  if (!scores) return std::nullopt;
  const nn::Score& loss = scores->front();
  if (loss.denominator == 0)
    end_together(
        *control_, 0, base::Fault::input,
        fmt::format("no sample of the {} set can be read; the record lists the causes", set));
  keep(set, *scores);
  if (!std::isfinite(loss.numerator))
    end_together(*control_, 0, base::Fault::not_a_number,
                 fmt::format("the loss on the {} set is not a number after step {} {}", set,
                             at_.steps, remedy()));
  return loss.numerator / loss.denominator;
}

/// Puts what an evaluation has found into the record and on the screen.
void Training::keep(std::string_view set, const std::vector<nn::Score>& scores) {
  const auto& metrics = job_.task->metrics();
  const Evaluated when{.epoch = at_.epoch, .at = recorder_.now(), .set = std::string(set)};
  recorder_.evaluated(rows_of(when, metrics, scores));
  std::ranges::move(shown(when.set, metrics, scores), std::back_inserter(shown_));
}

void Training::save(Checkpoints::Need need) {
  agree();
  due_ = false;
  const auto span = job_.phases.enter(Phase::checkpoint);
  check_weights();
  checkpoints_.save(gather(job_, at_), need);
}

/// A loss tells of the weights before its step: those after the last one are looked at here, so
/// that no checkpoint is made of weights that nothing can be done with.
void Training::check_weights() {
  const bool finite = job_.worker.weights().finite() && job_.worker.buffers().finite();
  if (const auto rank = rank_without_weights(*control_, finite, job_.method.fences))
    end_together(
        *control_, *rank, base::Fault::not_a_number,
        fmt::format("the weights are NaN or infinite after step {} {}", at_.steps, remedy()));
}

Outcome run(const experiment::Experiment& experiment, comm::Communicator& group, Reporter& reporter,
            const AskedToStop& asked_to_stop, const Hardware& hardware) {
  return Training(experiment, group, reporter, asked_to_stop, hardware).run(nullptr);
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
  return Training(experiment, group, generation.reporter, generation.asked_to_stop,
                  generation.hardware)
      .run(&generation.handover);
}

}  // namespace parajoule::train

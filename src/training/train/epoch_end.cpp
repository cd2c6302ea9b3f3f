#include "training/train/epoch_end.h"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "training/nn/archived.h"
#include "training/train/agreement.h"
#include "training/train/found.h"
#include "training/train/learnt.h"

namespace parajoule::train {
namespace {

/// Records the metrics of one set and adds them to `found`. Returns the loss, unless interrupted.
std::optional<double> evaluate_set(Training& run, const std::string& set,
                                   const data::Dataset& dataset, std::vector<Metric>& found) {
  const auto interrupted = [&] {
    run.job.fault.reach(FaultPlace::evaluation, run.at.steps);
    run.recorder.move();
    return run.asked_to_stop();
  };
  const auto taken = [&](const data::Loader::Batch& batch) { run.recorder.damage(batch); };
  const auto scores = run.job.evaluation(dataset, run.at.epoch)
                          .run(run.job.evaluated, {.interrupted = interrupted, .taken = taken});
  if (!scores) return std::nullopt;
  const nn::Score& loss = scores->front();
  if (loss.denominator == 0)
    end_together(
        run.control, run.control.rank() == 0, base::Fault::input,
        fmt::format("no sample of the {} set can be read; the record lists the causes", set));
  const auto& metrics = run.job.task->metrics();
  run.recorder.evaluated(
      rows_of({.epoch = run.at.epoch, .at = run.recorder.now(), .set = set}, metrics, *scores));
  std::ranges::move(shown(set, metrics, *scores), std::back_inserter(found));
  run.nan.check_evaluation(run.at.steps, set, loss.numerator);
  return loss.numerator / loss.denominator;
}

/// If the weights cannot be written, the record says so and training goes on.
void keep_best(Training& run, Best& best, double loss) {
  Weights weights{.values = {}, .learnt = learnt_by(run.experiment, *run.job.training)};
  nn::save(run.job.evaluated, weights.values);
  try {
    best.keep(weights, loss, run.at.epoch);
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::environment) throw;
    run.recorder.unwritten_checkpoint(error.what());
  }
}

}  // namespace

bool evaluate_epoch(Training& run, std::optional<Best>& best) {
  Job& job = run.job;
  Position& at = run.at;
  if (run.control.rank() == 0) run.reporter.evaluating(at.epoch);
  std::vector<Metric> found;
  auto span = job.phases.enter(Phase::evaluation);
  job.fill_evaluated();
  if (run.experiment.evaluate_training_set && !evaluate_set(run, "training", *job.training, found))
    return false;
  const auto loss = evaluate_set(run, "validation", *job.validation, found);
  if (!loss) return false;
  job.rate.epoch_ended(at.epoch, *loss);
  if (best && best->improves(*loss)) keep_best(run, *best, *loss);
  span.end();
  if (run.control.rank() == 0) run.reporter.evaluated(at.epoch, found);
  at = {.epoch = run.steps_are_done() ? run.experiment.epochs : at.epoch + 1,
        .steps = at.steps,
        .last_loss = at.loss_samples > 0 ? at.loss_sum / at.loss_samples : 0,
        .evaluated_epoch = at.epoch};
  run.recorder.phases(job.phases.take());
  run.recorder.write();
  return true;
}

}  // namespace parajoule::train

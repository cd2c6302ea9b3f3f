#include <fmt/format.h>

#include "base/error.h"
#include "training/data/appearance.h"
#include "training/nn/backend.h"
#include "training/train/learnt.h"
#include "training/train/training.h"
#include "training/train/weights.h"

namespace parajoule::train {
namespace {

void say_what_computes(Recorder& recorder) {
  const nn::Backend backend = nn::backend();
  recorder.found("libtorch", backend.torch);
  recorder.found("blas", backend.blas);
  recorder.found("blas_kernel", backend.kernel);
  recorder.found("onednn", backend.onednn);
}

/// What an archive says of weights that do not fit is meant for a run that is resumed.
void load_first(Job& job, const Weights& weights, const std::string& changed) {
  try {
    job.load("model", weights.values);
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::input) throw;
    throw base::Error(
        base::Fault::input,
        fmt::format("start_from = {}: these weights do not fit the model{}; choose the model and "
                    "options that they were trained with, or other weights",
                    job.experiment.start_from, changed.empty() ? "" : ": " + changed));
  }
}

void take_first_weights(Job& job, Recorder& recorder) {
  const std::string& file = job.experiment.start_from;
  if (file.empty()) return;
  const Weights weights = read_weights(file);
  const std::string changed = difference(weights.learnt, learnt_by(job.experiment, *job.training));
  load_first(job, weights, changed);
  if (job.group.rank() != 0) return;
  recorder.note(store::Severity::note, fmt::format("started from the weights in {}", file));
  if (!changed.empty())
    recorder.note(store::Severity::warning,
                  fmt::format("those weights were trained with other settings: {}", changed));
}

void warn_of_large_batch(const Job& job, Recorder& recorder) {
  const std::int64_t batch = job.experiment.global_batch_size, samples = job.training->size();
  if (job.group.rank() != 0 || batch <= samples) return;
  recorder.note(store::Severity::warning,
                fmt::format("global_batch_size = {}: the training set has only {} samples; each "
                            "step takes all of them, and the learning rate is scaled for as many",
                            batch, samples));
}

void warn_of_appearance(const Job& job, Recorder& recorder) {
  if (job.group.rank() != 0) return;
  for (const data::Dataset* set : {job.training.get(), job.validation.get()})
    for (const std::string& line : data::appearance_warnings(*set))
      recorder.note(store::Severity::warning, line);
}

}  // namespace

void begin(Training& run) {
  Job& job = run.job;
  Recorder& recorder = run.recorder;
  say_what_computes(recorder);
  job.model.record_division(recorder);
  warn_of_large_batch(job, recorder);
  warn_of_appearance(job, recorder);
  const auto restored = run.checkpoints.restore(job.model.held.shard);
  if (!restored) return take_first_weights(job, recorder);
  for (const std::string& line : restored->skipped) recorder.note(store::Severity::warning, line);
  for (const std::string& line : take_up(job, run.at, *restored))
    recorder.note(store::Severity::warning, line);
  recorder.note(store::Severity::note,
                fmt::format("resumed after step {} from the checkpoint in {}", run.at.steps,
                            job.experiment.folder));
}

bool take_over(Training& run, const Handover& handover) {
  Job& job = run.job;
  base::ensure(job.all_train() && job.one_pace(), "all ranks of an elastic method take all steps");
  const auto state = handover.take_up(job.group, job.worker.weights(), job.worker.buffers());
  if (!state) return false;
  take_up(job, run.at, *state);
  say_what_computes(run.recorder);
  const int ranks = job.group.size();
  if (job.group.rank() == 0)
    run.recorder.note(store::Severity::note,
                      fmt::format("{}{}training goes on after step {} with {} rank{}",
                                  handover.change, handover.change.empty() ? "" : "; ",
                                  run.at.steps, ranks, ranks == 1 ? "" : "s"));
  return true;
}

}  // namespace parajoule::train

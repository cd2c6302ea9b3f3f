#include "training/train/keep_best.h"

#include "base/error.h"
#include "training/nn/archived.h"
#include "training/train/learnt.h"

namespace parajoule::train {

void keep_best(Best& best, Job& job, double loss, std::int64_t epoch, Recorder& recorder) {
  Weights weights{.values = {}, .learnt = learnt_by(job.experiment, *job.training)};
  nn::save(job.evaluated, weights.values);
  try {
    best.keep(weights, loss, epoch);
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::environment) throw;
    recorder.unwritten_checkpoint(error.what());
  }
}

}  // namespace parajoule::train

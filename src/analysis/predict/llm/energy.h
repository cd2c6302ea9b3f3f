#pragma once

// The power of GPUs and hosts in a step.

#include "analysis/predict/llm/prediction.h"

namespace parajoule::llm {

/// The share of a step that is taken for waiting, because the measured step was so much longer than
/// predicted.
double unexplained_share(const Measurement& measured);

/// The mean power of a GPU that also waits for so large a share of its time.
double gpu_watts(const Step& step, const Cluster& cluster, double unexplained);

/// Sets the joules and watts of a prediction that has its step and seconds.
void add_energy(Prediction& prediction, const Question& question);

}  // namespace parajoule::llm

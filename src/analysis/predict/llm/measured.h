#pragma once

// `--measured`: a step that the user has timed, or the record of a run.

#include "analysis/predict/llm/request.h"

namespace parajoule::llm {

/// Reads `text`, the value of `--measured`. Throws Error{usage} or Error{input} in one line.
Measurement measurement_of(const std::string& text, const Request& request,
                           const Question& question);

/// Throws Error{usage} if the measurement has scaled the row to a speed that the GPUs cannot reach.
void check_scaled_step(const Prediction& row, const Question& question);

}  // namespace parajoule::llm

#pragma once

// The blocks of a model, built one by one from its family's parts and its file's sizes.

#include "analysis/predict/llm/families.h"
#include "analysis/predict/llm/model.h"

namespace parajoule::llm {

/// Returns the shape, without a name. Throws Error{input} for a missing or wrong size.
Model shape_of(const Family& family, const base::ModelConfig& config);

}  // namespace parajoule::llm

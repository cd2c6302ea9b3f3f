#pragma once

// A run's training, GPUs and findings as members of its JSON (docs/measure.schema.json).

#include <nlohmann/json_fwd.hpp>

#include "analysis/run/run.h"

namespace parajoule::exports {

/// Null without a training.
nlohmann::json training_json(const run::Run& run);
nlohmann::json attempts_json(const run::Run& run);
nlohmann::json gpus_json(const run::Run& run);
nlohmann::json findings_json(const run::Run& run);
/// It is null unless the run is an imported trace.
nlohmann::json trace_json(const run::Run& run);

}  // namespace parajoule::exports

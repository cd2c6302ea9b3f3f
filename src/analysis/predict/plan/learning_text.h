#pragma once

// What an answer says about learning: untested batch sizes, the critical batch, and the next pilot.

#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "analysis/predict/plan/answer.h"

namespace parajoule::plan {

/// Explains the rows that are marked as untested; empty if there is none.
std::string untested_text(const Answer& answer);

// The following need a plan to a target.

/// Returns the sentences below the table.
std::vector<std::string> learning_sentences(const Answer& answer);
std::vector<std::string> learning_assumptions(const Answer& answer);
nlohmann::json learning_json(const Answer& answer);

/// Returns "0.001 for a global batch of 64, 0.003 for 256", or nothing if the rates are unknown.
std::string learning_rates_text(const Convergence& convergence);

}  // namespace parajoule::plan

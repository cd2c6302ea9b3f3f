#pragma once

// The training that a PyTorch program did in a measured command, for people and for programs.

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "analysis/summary/measure_text.h"
#include "metering/measure/account.h"
#include "runs/terminal/ending.h"
#include "runs/terminal/energy_unit.h"

namespace parajoule::summary {

/// A row a phase; empty without a training.
std::string training_table(const measure::Account& account, const terminal::EnergyUnit& unit,
                           const TextOptions& options);

/// What was trained and how fast, its energy, the largest waste, and which rank is slow.
std::vector<NamedLine> training_lines(const measure::Account& account);

/// "1.2 mJ measured": the share of one of so many tokens in the totals.
std::string energy_per_token(const energy::Totals& totals, double tokens);

/// Adds the most important of these lines.
void add_training_rows(terminal::Ending& ending, const measure::Account& account);

/// All of it, with the times of each rank; null without a training.
nlohmann::json training_json(const measure::Account& account);

}  // namespace parajoule::summary

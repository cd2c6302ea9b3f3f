#pragma once

// parajoule simulate --best

#include "analysis/best/ranking.h"
#include "analysis/simulate/simulation.h"
#include "apps/cli/commands.h"

namespace parajoule::cli {

struct BestArguments {
  bool best = false, json = false;
  std::string by;
  std::optional<int> write;
  best::Question question;

  bool wanted() const { return best || json || write || !by.empty() || !question.planner.empty(); }
};

void add_best_options(CLI::App& command, BestArguments& arguments);

int simulate_best(const BestArguments& arguments, const simulate::Request& request);

}  // namespace parajoule::cli

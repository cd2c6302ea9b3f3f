#pragma once

// A ranking for people and for programs.

#include "analysis/predict/best/ranking.h"
#include "runs/terminal/table.h"

namespace parajoule::best {

struct Answer {
  const Question& question;
  const simulate::Simulation& simulation;
  const layout::Profile& profile;
  const Ranking& ranking;

  std::string sentence() const;
  std::string text(terminal::Look look, std::size_t columns) const;
  std::string json() const;
};

}  // namespace parajoule::best

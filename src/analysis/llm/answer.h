#pragma once

// What `simulate --model` prints.

#include <cstddef>
#include <optional>
#include <string>

#include "analysis/llm/search.h"
#include "runs/terminal/table.h"

namespace parajoule::llm {

struct Answer {
  const Question& question;
  Ranking ranking;           ///< Without a search it has the one layout, even if that does not fit.
  std::optional<Goal> goal;  ///< of the search

  std::string sentence() const;
  /// With `why`, it shows the parts of the first row's time and memory.
  std::string text(terminal::Look look, std::size_t columns, bool why) const;
  std::string json() const;
};

}  // namespace parajoule::llm

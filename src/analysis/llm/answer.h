#pragma once

// What `simulate --model` answers, and what its text and its JSON share.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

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

/// What a reader must know before trusting the figures.
std::vector<std::string> remarks(const Question& question);
/// What was simulated, and what was left out.
std::string basis(const Question& question);

/// A part of a step's seconds, or of a GPU's bytes.
struct Named {
  std::string_view key, words;
  double value;
};
std::vector<Named> parts_of(const Step& step);
std::vector<Named> parts_of(const Memory& memory);

Estimate tokens_per_gpu_second(const Question& question, const Prediction& row);
std::string_view word_for(Fit fit);
/// 1 GPU, 8 GPUs.
std::string several(std::int64_t count, std::string_view thing);

}  // namespace parajoule::llm

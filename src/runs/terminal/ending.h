#pragma once

// The few lines that `train`, `measure` and `simulate` end with: the answer, what casts doubt on
// it, and the command that shows everything.

#include <cstddef>
#include <string>
#include <vector>

#include "runs/terminal/table.h"

namespace parajoule::terminal {

inline constexpr std::size_t most_ending_lines = 15;

struct Ending {
  struct Row {
    std::string name;
    std::string text;       ///< empty: the row is left out
    bool verbatim = false;  ///< a path or a command, which is neither broken nor cut
  };
  std::string title;
  std::vector<Row> answer = {};            ///< always shown; at most nine rows
  std::vector<Row> extras = {};            ///< shown while there is room, first come first
  std::vector<std::string> warnings = {};  ///< most important first; those left out are counted
  std::string unmetered = {};
  std::string unmetered_name = "not metered";
  std::string details = {};  ///< the command that shows everything
  std::size_t free_rows =
      0;  ///< So many rows of the answer, on GPUs, attempts and conversions, count in no limit.
};

/// Lays `ending` out in at most `most_ending_lines` of a terminal with so many `columns`. Only a
/// command of more than three lines makes it longer.
std::string ending_text(const Ending& ending, Look look, std::size_t columns);

/// The same for an open file: in the width of its terminal, or else in 80 columns.
std::string ending_text(const Ending& ending, int file_descriptor);

}  // namespace parajoule::terminal

#pragma once

// What the lines of a wall meter's file that begin with # state.

#include <optional>
#include <string>
#include <string_view>

#include "base/tables/notation.h"

namespace parajoule::energy {

/// 95 % bound: plug-in meters state 1 % and 2 %. Assumed.
constexpr double usual_bias = 0.02;

struct Stated {
  std::optional<double> zone = {};  ///< seconds east of Greenwich
  double ahead = 0;                 ///< seconds, of the meter's clock
  std::string outlet = "";
  double accuracy = usual_bias;
  int feeds = 1;
  tables::Notation notation = {};
};

/// Adds what the line states; lines without a known name and a colon are remarks. Throws
/// Error{input} that begins with `place` for a value that is none. Version 0.1.0 knew five names,
/// in small letters, and passed over all other lines: of a line that only looks like one of ours,
/// and of a name that is nearly a known one, returns why it is passed over.
std::string state(std::string_view line, const std::string& place, Stated& stated);

}  // namespace parajoule::energy

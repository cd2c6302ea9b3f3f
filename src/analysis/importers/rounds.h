#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace parajoule::importers {

/// A line of a log that has one for each device in each round, and does not say for which.
struct UnnamedLine {
  std::int64_t nanoseconds;  ///< from 0 up
  double watts;              ///< 0 if the line has none
};

struct Rounds {
  std::size_t devices = 1;
  std::vector<std::uint8_t> places = {};  ///< the device of each line
  bool is_guess = false;                  ///< the lines would also fit another number of devices
};

/// Finds the devices by the pauses between rounds. The rate may change, a round may stall, and
/// lines may be missing. Evenly spaced lines are those of one device.
Rounds rounds_of(const std::vector<UnnamedLine>& lines);

/// How many programs, each at the same steady pace, took readings at these moments (nanoseconds,
/// from 0 up): more than 1 if the distances are uneven in a pattern that repeats.
std::size_t writers_of(const std::vector<std::int64_t>& moments);

}  // namespace parajoule::importers

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace parajoule::importers {

/// For logs that have a line for each device at each moment and do not say which: the nanoseconds
/// beyond which the next line begins a new round. `moments` are those of successive lines. None:
/// the lines are evenly spaced, as those of a single device are, or in no order.
std::optional<std::int64_t> longest_within_a_round(const std::vector<std::int64_t>& moments);

/// How many programs, each at the same steady pace, took readings at these moments (nanoseconds,
/// from 0 up): more than 1 if the distances are uneven in a pattern that repeats.
std::size_t writers_of(const std::vector<std::int64_t>& moments);

}  // namespace parajoule::importers

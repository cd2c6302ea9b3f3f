#pragma once

// The order in which ranks take their steps, for methods that leave it open (a problem's events).

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "parallel/trace/problem.h"

namespace parajoule::trace {

/// The rank of each step: events from the first to the last and then anew, without ranks that have
/// taken all of theirs. `steps`: of each rank; each that takes any is in an event.
std::vector<int> turns(const std::vector<std::vector<int>>& events,
                       std::vector<std::int64_t> steps);

/// The partner that these events give to each step of `rank`, if any, after which they repeat.
std::vector<std::optional<int>> partners(const std::vector<std::vector<int>>& events, int rank);

/// What an event may name after the rank that takes a step.
enum class Second : std::uint8_t { nothing, partner };

/// Throws Error{input} unless each event is of a rank that takes steps, each such rank is in one,
/// and none is ever more than `lead` steps ahead of the slowest that has not taken all of its
/// steps.
void check_turns(const Problem& problem, std::span<const std::int64_t> steps, std::int64_t lead,
                 Second second = Second::nothing);

}  // namespace parajoule::trace

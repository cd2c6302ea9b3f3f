#include "parallel/trace/turns.h"

#include <algorithm>
#include <limits>
#include <numeric>

#include <fmt/format.h>

#include "base/error.h"

namespace parajoule::trace {
namespace {

[[noreturn]] void refuse(const std::string& why) { throw base::Error(base::Fault::input, why); }

/// Steps of the slowest rank that has some left.
std::int64_t slowest(std::span<const std::int64_t> taken, std::span<const std::int64_t> steps) {
  std::int64_t fewest = std::numeric_limits<std::int64_t>::max();
  for (std::size_t rank = 0; rank < steps.size(); ++rank)
    if (taken[rank] < steps[rank]) fewest = std::min(fewest, taken[rank]);
  return fewest;
}

}  // namespace

std::vector<int> turns(const std::vector<std::vector<int>>& events,
                       std::vector<std::int64_t> steps) {
  const auto all = std::size_t(std::accumulate(steps.begin(), steps.end(), std::int64_t(0)));
  std::vector<int> order;
  for (std::size_t i = 0; order.size() < all; ++i) {
    const int rank = events[i % events.size()].front();
    if (steps[std::size_t(rank)]-- > 0) order.push_back(rank);
  }
  return order;
}

std::vector<std::optional<int>> partners(const std::vector<std::vector<int>>& events, int rank) {
  std::vector<std::optional<int>> found;
  for (const auto& event : events)
    if (event.front() == rank)
      found.push_back(event.size() > 1 ? std::optional(event[1]) : std::nullopt);
  return found;
}

void check_turns(const Problem& problem, std::span<const std::int64_t> steps, std::int64_t lead,
                 Second second) {
  const bool pairs = second == Second::partner;
  std::vector<bool> named(steps.size());
  for (std::size_t i = 0; i < problem.events.size(); ++i) {
    const auto& event = problem.events[i];
    if (event.size() > (pairs ? 2U : 1U) || steps[std::size_t(event.front())] == 0)
      refuse(fmt::format("events[{}]: must be one rank that trains, which then takes a step{}", i,
                         pairs ? ", and at most its partner" : ""));
    named[std::size_t(event.front())] = true;
  }
  for (std::size_t rank = 0; rank < steps.size(); ++rank)
    if (steps[rank] > 0 && !named[rank])
      refuse(fmt::format("events: rank {} never takes a step; add [{}]", rank, rank));
  if (lead == std::numeric_limits<std::int64_t>::max()) return;
  std::vector<std::int64_t> taken(steps.size());
  for (const int rank : turns(problem.events, {steps.begin(), steps.end()})) {
    const std::int64_t own = ++taken[std::size_t(rank)];
    if (const std::int64_t least = slowest(taken, steps); own > least && own - least > lead)
      refuse(
          fmt::format("events: rank {} would be {} steps ahead of the slowest, but the method "
                      "allows only {}; let the others take their steps first",
                      rank, own - least, lead));
  }
}

}  // namespace parajoule::trace

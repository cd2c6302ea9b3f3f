#include "parallel/methods/own_pace.h"

#include <limits>
#include <numeric>
#include <string>

#include "base/error.h"

namespace parajoule::methods {

std::int64_t any_drift(const base::Settings&) { return usual_drift; }
std::int64_t no_limit(const base::Settings&) { return std::numeric_limits<std::int64_t>::max(); }

std::vector<Regime> all_alike(const base::Settings&, const Course&) { return {Regime()}; }

std::vector<Regime> periods_alike(const base::Settings& settings, const Course&) {
  return {{.round = settings.whole("period")}};
}

base::Option speeds() {
  return {.name = "speeds",
          .kind = base::Option::Kind::wholes,
          .fallback = "[]",
          .help =
              "relative speeds of the ranks that train, such as [2, 1, 1]: the first takes "
              "twice as many steps as the others; []: all take equally many",
          .least = 1};
}

Role part_by_speed(int rank, int trainers, const std::vector<std::int64_t>& speeds) {
  if (!speeds.empty() && speeds.size() != std::size_t(trainers))
    throw base::Error(base::Fault::usage, "speeds = " + base::written(speeds) + ": needs " +
                                              std::to_string(trainers) +
                                              (trainers == 1 ? " number" : " numbers") +
                                              ", one for each rank that trains");
  if (rank >= trainers) return {};
  if (speeds.empty()) return {.trains = rank, .share = 1.0 / trainers};
  const auto all = std::accumulate(speeds.begin(), speeds.end(), std::int64_t(0));
  return {.trains = rank, .share = double(speeds[std::size_t(rank)]) / double(all)};
}

}  // namespace parajoule::methods

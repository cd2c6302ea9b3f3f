#include "parallel/methods/own_pace.h"

#include <numeric>
#include <string>

#include "parallel/methods/options.h"

namespace parajoule::methods {

base::Option speeds() {
  return wholes("speeds", "[]",
                "relative speeds of the ranks that train, such as [2, 1, 1]: the first takes "
                "twice as many steps as the others; []: all take equally many",
                1);
}

std::vector<Need> needs_of_speeds(const Settings& settings) {
  if (settings.wholes("speeds").empty()) return {};
  return {{Need::Kind::shares, "speeds"}};
}

Role role_by_speed(int rank, int trainers, const std::vector<std::int64_t>& speeds) {
  if (!speeds.empty() && speeds.size() != std::size_t(trainers))
    refuse("speeds = " + base::written(speeds) + ": needs " + std::to_string(trainers) +
           (trainers == 1 ? " number" : " numbers") + ", one for each rank that trains");
  if (rank >= trainers) return {};
  if (speeds.empty()) return {.trains = rank, .share = 1.0 / trainers};
  const auto all = std::accumulate(speeds.begin(), speeds.end(), std::int64_t(0));
  return {.trains = rank, .share = double(speeds[std::size_t(rank)]) / double(all)};
}

}  // namespace parajoule::methods

#include "parallel/methods/own_pace.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <string>

#include "parallel/methods/options.h"

namespace parajoule::methods {

base::Option speeds() {
  base::Option option =
      wholes("speeds", "[]",
             "relative speeds of the ranks that train, such as [2, 1, 1]: faster ranks take "
             "proportionally more steps; []: equal; \"auto\": measured at the start",
             1);
  option.choices = {"auto"};
  return option;
}

std::vector<Need> needs_of_speeds(const Settings& settings) {
  if (!has_auto_speeds(settings) && listed_speeds(settings).empty()) return {};
  return {{Need::Kind::shares, "speeds"}};
}

std::vector<std::int64_t> listed_speeds(const Settings& settings) {
  if (has_auto_speeds(settings)) return {};
  return settings.wholes("speeds");
}

bool has_auto_speeds(const Settings& settings) {
  const auto found = settings.entries().find("speeds");
  return found != settings.entries().end() &&
         std::holds_alternative<std::string>(found->second.value);
}

void refuse_auto_speeds(std::string_view method, const Settings& settings, std::string_view why) {
  if (has_auto_speeds(settings))
    refuse(std::string(method) + ".speeds = auto: " + std::string(why));
}

Rounds rounds_by_speed(std::span<const double> measured) {
  const double fastest = std::ranges::max(measured);
  Rounds rounds{.length = 100, .steps = {}};
  for (const double speed : measured) {
    const std::int64_t steps = std::llround(speed / fastest * double(rounds.length));
    rounds.steps.push_back(speed > 0 ? std::max<std::int64_t>(steps, 1) : 0);
  }
  return rounds;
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

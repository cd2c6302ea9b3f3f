#include "analysis/run/program.h"

#include <algorithm>
#include <functional>
#include <map>
#include <tuple>
#include <utility>

#include <fmt/format.h>

namespace parajoule::run {

std::string Frame::place() const {
  constexpr std::size_t longest_path = 24;
  std::string_view path = file;
  while (path.size() > longest_path && path.contains('/')) path.remove_prefix(path.find('/') + 1);
  return is_users() ? fmt::format("{}:{}", path, line) : std::string(path);
}

void merge_stacks(std::vector<SampledStack>& stacks) {
  std::map<std::pair<Activity, std::vector<Frame>>, SampledStack> sums;
  for (const SampledStack& stack : stacks)
    if (const auto [sum, is_new] = sums.try_emplace({stack.activity, stack.frames}, stack);
        !is_new) {
      sum->second.cost += stack.cost;
      sum->second.runs_per_step = std::max(sum->second.runs_per_step, stack.runs_per_step);
    }
  stacks.clear();
  for (auto& [key, sum] : sums) stacks.push_back(std::move(sum));
  std::ranges::stable_sort(stacks, std::greater(),
                           [](const SampledStack& stack) { return stack.cost.time; });
}

std::string CallSite::name() const {
  if (!caller.is_users()) return caller.place() + " " + caller.function;
  return callee.empty() ? caller.place() : caller.place() + " " + callee;
}

std::string CallSite::frequency() const {
  if (runs_per_step <= 0) return {};
  if (runs_per_step >= 1.5) return fmt::format("{:.0f} per step", runs_per_step);
  return runs_per_step > 2.0 / 3 ? "each step"
                                 : fmt::format("1 in {:.0f} steps", 1 / runs_per_step);
}

std::string_view CallSite::phase() const {
  return is_waiting(activity) ? "waiting" : names_of(activity).title;
}

std::optional<Frame> CallSite::innermost_line() const {
  std::optional<Frame> innermost;
  for (const Frame& frame : below)
    if (frame.is_users()) innermost = frame;
  return innermost;
}

std::vector<CallSite> call_sites(const std::vector<SampledStack>& stacks,
                                 bool (*is_wanted)(Activity)) {
  std::map<std::tuple<Activity, Frame, std::string>, std::size_t> places;
  std::vector<CallSite> sites;
  for (const auto& [activity, frames, cost, runs_per_step, evidence] : stacks) {
    if (!is_wanted(activity)) continue;
    const std::string callee = frames.size() > 1 ? frames[1].function : "";
    // A loader's line is one site, whichever of its functions was running.
    const auto [place, is_new] = places.try_emplace(
        {activity, frames[0], activity == Activity::data_wait ? "" : callee}, sites.size());
    if (is_new)
      sites.push_back({activity,
                       frames[0],
                       callee,
                       {frames.begin() + 1, frames.end()},
                       {},
                       runs_per_step,
                       evidence});
    sites[place->second].cost += cost;
  }
  std::ranges::stable_sort(sites, std::greater(),
                           [](const CallSite& site) { return site.cost.time; });
  return sites;
}

}  // namespace parajoule::run

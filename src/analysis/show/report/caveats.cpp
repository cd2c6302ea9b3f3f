// What the times and energies of trainings include, where that can mislead a comparison.

#include <algorithm>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "analysis/show/report/target.h"
#include "analysis/show/report/words.h"

namespace parajoule::report {
namespace {

struct StartUp {
  std::string name;
  double hours;
  double of_hours;
};

/// The times are those that the page's first sentences compare.
std::vector<StartUp> start_ups(const Request& request, const std::optional<CostToTarget>& cost) {
  std::vector<StartUp> all;
  if (cost && cost->asked) {
    for (const Attempts& one : cost->all)
      if (const auto start = one.sample(&Evaluation::start_up_hours); start && one.always())
        all.push_back({one.name, start->mean, one.sample(&Evaluation::wall_hours)->mean});
    return all;
  }
  for (const auto& [name, series, point] : named_points(request))
    if (point.start_up_hours && point.wall_hours())
      all.push_back({name, *point.start_up_hours, *point.wall_hours()});
  return all;
}

void warn_of_start_up(const std::vector<StartUp>& all, Page& page) {
  constexpr double notable_percent = 10;
  if (all.empty()) return;
  const auto percent = [](const StartUp& one) { return 100 * one.hours / one.of_hours; };
  const auto [least, most] = std::ranges::minmax(all, {}, percent);
  if (!(percent(most) >= notable_percent)) return;
  std::string text = fmt::format(
      "Times and energies include the start-up before the first step: {} % of the time. It matters "
      "less in longer runs.",
      range_text(percent(least), percent(most)));
  const auto without = std::ranges::min_element(
      all, {}, [](const StartUp& one) { return one.of_hours - one.hours; });
  if (without != std::ranges::min_element(all, {}, &StartUp::of_hours))
    text += fmt::format(" Without it, {} took the least time.", without->name);
  page.not_supported.push_back(std::move(text));
}

}  // namespace

void add_caveats(const Request& request, Page& page) {
  const auto cost = cost_to_target(request);
  if (!cost && request.target.is_set())
    page.not_supported.emplace_back("The target is not used: no run has evaluations of it.");
  if (request.versions.size() != 1 && !page.verdict)
    warn_of_start_up(start_ups(request, cost), page);
  std::vector<std::string> incomplete;
  for (const RunDigest& run : request.incomplete)
    incomplete.push_back(fmt::format("{} ({}, {})", run.run.name, run.run.id, run.incomplete));
  if (!incomplete.empty() && request.simulated.empty() &&
      std::ranges::none_of(request.points, &Point::is_incomplete))
    page.not_supported.push_back(
        fmt::format("Listed apart, and in no mean: {}.", list_text(incomplete)));
  std::vector<std::string> changed;
  for (const auto& [name, series, point] : named_points(request))
    if (point.ranks_changed) changed.push_back(name);
  if (!changed.empty())
    page.not_supported.push_back(fmt::format(
        "Ranks left or joined in {}. Such a run is listed with the ranks that it began with. Its "
        "generations are added up, without the time between them or a lost host's last energy. "
        "Timeline and staleness are those of its last generation.",
        list_text(changed)));
  if (std::ranges::any_of(request.points, &Point::was_continued))
    page.not_supported.emplace_back(
        "The attempts of a requeued or continued job are added up, without the time between them. "
        "The timeline is that of its last run.");
  if (std::ranges::any_of(request.ranks, &RunRanks::hosts_share_a_machine))
    page.not_supported.emplace_back(
        "Several hosts are containers on one machine, whose energy is counted once.");
  if (request.relation.scaled && std::ranges::any_of(request.points, &Point::servers))
    page.not_supported.push_back(fmt::format(
        "Numbers per {} include the energy of servers, but are divided by the training ranks only.",
        request.device));
}

}  // namespace parajoule::report

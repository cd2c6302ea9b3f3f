// The sentences that a page begins with if there is a target. Only configurations that reached it
// in every run are ranked: a mean over the lucky runs would favour an unreliable method.

#include <algorithm>
#include <cmath>
#include <set>

#include <fmt/format.h>

#include "analysis/report/target.h"
#include "analysis/report/words.h"

namespace parajoule::report {
namespace {

using Ranking = std::vector<const Attempts*>;

Ranking ranked_by(Ranking all, double Evaluation::*number) {
  std::ranges::stable_sort(all, {}, [&](const Attempts* one) { return one->sample(number)->mean; });
  return all;
}

/// "10.0 s and 0.130 Wh"
std::string spent_text(const Attempts& attempts, const Unit& unit) {
  std::string time =
      terminal::time_in_prose(terminal::Hours(attempts.sample(&Evaluation::wall_hours)->mean));
  const auto energy = attempts.sample(&Evaluation::energy_kwh);
  if (!energy) return time;
  return fmt::format("{} and {}{} {}{}", time, attempts.point.partial.empty() ? "" : "at least ",
                     to_digits(in(unit, energy->mean), 3), unit.name,
                     attempts.point.label == "modelled" ? " (modelled)" : "");
}

std::string how_often(const Attempts& attempts) {
  const int runs = attempts.point.repeats;
  if (!attempts.always()) return fmt::format("in {} of {} runs", attempts.reached.size(), runs);
  if (runs == 1) return "in its one run";
  return runs == 2 ? "in both runs" : fmt::format("in all {} runs", runs);
}

/// The configuration as if its runs had ended at the target.
Series up_to_target(const Attempts& attempts) {
  const auto mean = [&](double Evaluation::*number) -> std::optional<Measured> {
    const auto sample = attempts.sample(number);
    if (!sample) return {};
    return Measured{.mean = sample->mean, .deviation = sample->deviation};
  };
  Point point = attempts.point;
  point.singles.clear();
  point.wall = mean(&Evaluation::wall_hours);
  point.energy_kwh = mean(&Evaluation::energy_kwh);
  return {attempts.name, {point}};
}

/// The first is the best only if it differs from each of the others by more than chance.
std::string lead_text(const Ranking& ranking, std::string_view quantity, std::string_view what) {
  const Series best = up_to_target(*ranking[0]);
  std::vector<std::string> close;
  for (std::size_t i = 1; i < ranking.size(); ++i)
    if (!is_beyond_chance(compared(up_to_target(*ranking[i]), best, quantity)))
      close.push_back(ranking[i]->name);
  if (!close.empty())
    return fmt::format("Its lead in {} over {} may be chance; more runs can tell.", what,
                       list_text(close));
  return fmt::format("It {} than {}, which is more than chance.",
                     change_text(compared(up_to_target(*ranking[1]), best, quantity), what),
                     ranking[1]->name);
}

bool have_comparable_energies(const Ranking& all) {
  return std::ranges::all_of(all, [&](const Attempts* one) {
    return one->sample(&Evaluation::energy_kwh) && one->point.partial.empty() &&
           std::ranges::none_of(all, [&](const Attempts* other) {
             return of_different_parts(one->point, other->point);
           });
  });
}

std::vector<std::string> order_of(const Ranking& always, const std::string& target,
                                  const Unit& unit) {
  const Ranking by_time = ranked_by(always, &Evaluation::wall_hours);
  const Attempts& fastest = *by_time[0];
  const int runs = fastest.point.repeats;
  std::vector<std::string> said = {
      fmt::format("Of the {} that reached {} in every run, {} was the fastest: {}, {}.",
                  always.size(), target, fastest.name, spent_text(fastest, unit),
                  runs == 1 ? how_often(fastest) : fmt::format("the mean of {} runs", runs)),
      lead_text(by_time, "wall_seconds", "time")};
  if (!have_comparable_energies(always)) {
    said.emplace_back("Energies are not compared: they are missing or cover different parts.");
    return said;
  }
  const Ranking by_energy = ranked_by(always, &Evaluation::energy_kwh);
  said.push_back(by_energy[0] == &fastest
                     ? fmt::format("{} also took the least energy.", fastest.name)
                     : fmt::format("But {} took the least energy: {}.", by_energy[0]->name,
                                   spent_text(*by_energy[0], unit)));
  said.push_back(lead_text(by_energy, "energy_joules", "energy"));
  return said;
}

std::string closest_text(const CostToTarget& cost) {
  const auto metric = cost.target.error ? &Evaluation::error : &Evaluation::loss;
  double lowest = INFINITY;
  std::string name;
  for (const Attempts& attempts : cost.all)
    for (const auto& run : attempts.point.evaluations)
      for (const Evaluation& evaluation : run) {
        if (evaluation.*metric < lowest) name = attempts.name;
        lowest = std::fmin(lowest, evaluation.*metric);
      }
  return fmt::format(
      "A run of {} came closest, with {}.", name,
      cost.text(cost.target.error ? Target{.error = lowest} : Target{.loss = lowest}));
}

std::vector<std::string> who_reached(const CostToTarget& cost, const Unit& unit) {
  const std::string target = cost.text(cost.target);
  Ranking always;
  std::vector<std::string> sometimes, never, said;
  for (const Attempts& attempts : cost.all)
    if (attempts.always())
      always.push_back(&attempts);
    else if (attempts.reached.empty())
      never.push_back(attempts.name);
    else
      sometimes.push_back(fmt::format("{} {}{}", attempts.name,
                                      sometimes.empty() ? "reached it " : "", how_often(attempts)));
  if (never.size() == cost.all.size())
    return {fmt::format("No run reached {}.", target), closest_text(cost)};
  const auto alone = [&](const Attempts& one) {
    return fmt::format("{} reached {} {}, in {}.", one.name, target, how_often(one),
                       spent_text(one, unit));
  };
  if (cost.all.size() == 1) return {alone(cost.all[0])};
  if (always.empty())
    said = {fmt::format("None of the {} reached {} in every run.", cost.all.size(), target)};
  else if (always.size() == 1)
    said = {"Only " + alone(*always[0])};
  else
    said = order_of(always, target, unit);
  if (!sometimes.empty()) said.push_back(list_text(sometimes) + ".");
  if (!never.empty()) said.push_back(list_text(never) + " never reached the target.");
  return said;
}

}  // namespace

std::vector<std::string> target_answer(const CostToTarget& cost, const Request& request) {
  std::set<std::string> data;
  bool cut_short = false;
  for (const Attempts& attempts : cost.all) {
    const Point& point = attempts.point;
    if (std::ssize(point.evaluations) != point.repeats) return {};  // an imported mean of runs
    if (!point.data.empty()) data.insert(point.data);
    cut_short |= !attempts.always() && point.target.is_set() && point.target != cost.target;
  }
  if (data.size() > 1)
    return {
        fmt::format("These runs trained on different data ({}), so one target does not rank them.",
                    list_text({data.begin(), data.end()}))};
  std::vector<std::string> said = who_reached(cost, fitting_units(request.points).energy);
  if (cut_short)
    said.emplace_back(
        "Runs that ended at a target of their own might have reached this one later.");
  std::vector<std::string> unfinished;
  for (const auto& [method, runs] : request.unfinished)
    unfinished.push_back(fmt::format("{} of {}", runs, method));
  if (!unfinished.empty())
    said.push_back(fmt::format("Runs that failed or did not finish are not counted: {}.",
                               list_text(unfinished)));
  return said;
}

}  // namespace parajoule::report

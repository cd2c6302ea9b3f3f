// What a page says of a target: its first sentences, the table of costs, and the learning curves.

#include <algorithm>
#include <cmath>
#include <set>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "analysis/show/report/target.h"
#include "analysis/show/report/words.h"

namespace parajoule::report {
namespace {

// The sentences that a page begins with if there is a target. Only configurations that reached it
// in every run are ranked: a mean over the lucky runs would favour an unreliable method.

using Ranking = std::vector<const Attempts*>;

Ranking ranked_by(Ranking all, double Evaluation::* number) {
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
  const auto mean = [&](double Evaluation::* number) -> std::optional<Measured> {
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

// The table and the learning curves.

Cell mean_cell(std::optional<Sample> sample, double factor) {
  if (!sample) return {"-"};
  return cell_of(
      in(Unit{"", factor}, Derived{sample->mean, sample->mean / 20000, half_width(*sample)}));
}

Cell range_cell(const Attempts& attempts, double factor) {
  if (attempts.reached.size() < 2) return {"-"};
  const auto [least, most] = std::ranges::minmax(attempts.reached, {}, &Evaluation::wall_hours);
  return {range_text(factor * least.wall_hours, factor * most.wall_hours)};
}

/// Those that reached the target most often come first, and of these the fastest.
std::vector<const Attempts*> best_first(const CostToTarget& cost) {
  std::vector<const Attempts*> all;
  for (const Attempts& attempts : cost.all) all.push_back(&attempts);
  if (cost.asked)
    std::ranges::stable_sort(all, {}, [](const Attempts* one) {
      return std::pair(-double(one->reached.size()) / one->point.repeats,
                       one->sample(&Evaluation::wall_hours).value_or(Sample{}).mean);
    });
  return all;
}

Table target_table(const CostToTarget& cost, const Units& units) {
  Table table{.id = "target",
              .title = "Time and energy to " + cost.text(cost.target),
              .columns = configuration_columns()};
  table.columns.insert(table.columns.begin(), {"series", "series"});
  table.columns.push_back({"repeats that reached it", "reached"});
  for (Column& column : table.columns) column.aside = true;
  table.columns.insert(table.columns.end(),
                       {{"run", ""},
                        {"reached in", ""},
                        {"wall time, " + units.time.name, "wall_minutes", true},
                        {"energy, " + units.energy.name, "energy_kwh", true},
                        {"fastest to slowest run, " + units.time.name, ""},
                        {"start-up, " + units.time.name, "start_up_minutes"},
                        {.heading = "target error", .csv = "target_error", .aside = true},
                        {.heading = "target loss", .csv = "target_loss", .aside = true}});
  const double hour = in(units.time, 60);
  const auto exact = [](const std::optional<double>& value) {
    return Cell{value ? fmt::format("{:.10g}", *value) : "-"};
  };
  for (const Attempts* attempts : best_first(cost)) {
    const Point& point = attempts->point;
    auto start_up = attempts->sample(&Evaluation::start_up_hours);
    if (start_up) start_up->deviation.reset();
    std::vector<Cell> cells = configuration_cells(point);
    cells.insert(cells.begin(), {point.series});
    cells.insert(cells.end(),
                 {{std::to_string(attempts->reached.size())},
                  {.text = attempts->name, .link = anchor_of(point)},
                  {fmt::format("{} of {}", attempts->reached.size(), point.evaluations.size())},
                  mean_cell(attempts->sample(&Evaluation::wall_hours), hour),
                  mean_cell(attempts->sample(&Evaluation::energy_kwh), in(units.energy, 1)),
                  range_cell(*attempts, hour),
                  mean_cell(start_up, hour),
                  exact(cost.target.error),
                  exact(cost.target.loss)});
    table.rows.push_back(std::move(cells));
  }
  table.notes = {
      "Whole runs are counted, with start-up, up to the first evaluation at or below the target. "
      "Means are over the runs that reached it; ± is half of their 95 % interval. " +
      cost.origin};
  table.aside = table.rows.size() < 2 && !cost.asked;
  return table;
}

Figure learning_curves(const CostToTarget& cost, const CurveAxis& x) {
  constexpr std::size_t most_names = 8, most_repeats = 5;
  const bool error = cost.target.error.has_value();
  Figure figure{.id = "learning-" + x.name,
                .title = fmt::format("Validation {} against {}", error ? "error" : "loss", x.name),
                .x = x.name + ", " + x.unit,
                .y = error ? cost.error_name : "loss",
                .note = fmt::format("One line for each run, up to {} repeats.", most_repeats)};
  std::vector<const Attempts*> all = best_first(cost);
  if (all.size() > most_names) {
    all.resize(most_names);
    figure.note += fmt::format(" Only the first {} rows of the table are drawn.", most_names);
  }
  double end = 0;
  for (const Attempts* attempts : all) {
    if (x.number == &Evaluation::energy_kwh && !attempts->point.energy_kwh) continue;
    const auto& runs = attempts->point.evaluations;
    for (std::size_t i = 0; i < std::min(runs.size(), most_repeats); ++i) {
      Curve curve = learning_curve(runs[i], x, error ? &Evaluation::error : &Evaluation::loss);
      curve.name = attempts->name;
      end = std::fmax(end, curve.marks.back().x);
      figure.curves.push_back(std::move(curve));
    }
  }
  figure.aside = !cost.asked && std::ranges::all_of(figure.curves, [](const Curve& curve) {
    return curve.marks.size() < 2;
  });
  const double target = error ? *cost.target.error : *cost.target.loss;
  if (cost.asked && end > 0)
    figure.curves.push_back(
        {.name = "target", .marks = {{0, target}, {end, target}}, .line = true});
  return figure;
}

}  // namespace

std::vector<CurveAxis> curve_axes(const Units& units) {
  return {{"time", units.time.name, &Evaluation::wall_hours, in(units.time, 60)},
          {"energy", units.energy.name, &Evaluation::energy_kwh, in(units.energy, 1)}};
}

Curve learning_curve(const std::vector<Evaluation>& run, const CurveAxis& x,
                     double Evaluation::* y) {
  constexpr std::size_t most_marks = 200, most_dots = 20;
  Curve curve{
      .name = {}, .marks = {}, .line = true, .solid = true, .dots = run.size() <= most_dots};
  const std::size_t stride = run.size() / most_marks + 1;
  for (std::size_t i = 0; i < run.size(); ++i)
    if (i % stride == 0 || i + 1 == run.size())
      curve.marks.push_back({run[i].*x.number * x.factor, run[i].*y});
  return curve;
}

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

void add_target(const CostToTarget& cost, const Request& request, Section& section) {
  section.parts.emplace_back(target_table(cost, request.units));
  if (!cost.asked && !request.relation.comparable) return;
  for (const CurveAxis& x : curve_axes(request.units))
    section.parts.emplace_back(learning_curves(cost, x));
}

}  // namespace parajoule::report

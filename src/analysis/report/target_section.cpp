// The table of the cost to a target, and the learning curves.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/report/sections.h"
#include "analysis/report/target.h"
#include "analysis/report/words.h"

namespace parajoule::report {
namespace {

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

struct CurveAxis {
  std::string name;
  std::string unit;
  double Evaluation::*number;
  double factor;
};

Curve learning_curve(const std::vector<Evaluation>& run, const CurveAxis& x,
                     double Evaluation::*y) {
  constexpr std::size_t most_marks = 200, most_dots = 20;
  Curve curve{
      .name = {}, .marks = {}, .line = true, .solid = true, .dots = run.size() <= most_dots};
  const std::size_t stride = run.size() / most_marks + 1;
  for (std::size_t i = 0; i < run.size(); ++i)
    if (i % stride == 0 || i + 1 == run.size())
      curve.marks.push_back({run[i].*x.number * x.factor, run[i].*y});
  return curve;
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

void add_target(const CostToTarget& cost, const Request& request, Section& section) {
  const Unit &time = request.units.time, &energy = request.units.energy;
  section.parts.emplace_back(target_table(cost, request.units));
  if (!cost.asked && !request.relation.comparable) return;
  for (const CurveAxis& x : {CurveAxis{"time", time.name, &Evaluation::wall_hours, in(time, 60)},
                             {"energy", energy.name, &Evaluation::energy_kwh, in(energy, 1)}})
    section.parts.emplace_back(learning_curves(cost, x));
}

}  // namespace parajoule::report

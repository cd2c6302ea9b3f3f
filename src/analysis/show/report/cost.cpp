// Energy for what one wants: a sample, a pass, an epoch, a quality; and what no other run beats.

#include <algorithm>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "analysis/show/report/target.h"

namespace parajoule::report {
namespace {

/// Equal work, or any work where the quality says what came of it.
bool same_task(const Point& a, const Point& b) {
  return a.data_set && a.data_set == b.data_set && a.label == b.label &&
         (a.label != "simulated" || a.hardware == b.hardware) && a.error_name == b.error_name &&
         (a.epochs == b.epochs || (a.error && b.error));
}

/// Whether `a` is at least as good in all and better in one. A quality that is missing is equal.
bool beats(const Point& a, const Point& b) {
  const double times[] = {*a.wall_hours(), *b.wall_hours()};
  const double energies[] = {a.energy_kwh->mean, b.energy_kwh->mean};
  const bool quality = a.error && b.error;
  const double errors[] = {quality ? a.error->mean : 0, quality ? b.error->mean : 0};
  if (times[0] > times[1] || energies[0] > energies[1] || errors[0] > errors[1]) return false;
  return times[0] < times[1] || energies[0] < energies[1] || errors[0] < errors[1];
}

bool complete(const Point& point) { return point.energy_kwh && point.wall_hours(); }

std::string standing(const Point& point, const std::vector<Point>& all) {
  if (!complete(point) || !point.data_set) return "-";
  int others = 0;
  for (const Point& other : all) {
    if (&other == &point || !complete(other) || !same_task(point, other)) continue;
    ++others;
    if (beats(other, point)) return "beaten by " + name_of(other);
  }
  return others == 0 ? "alone" : "on the front";
}

/// The runs that no other beats in time and energy, from the quickest to the thriftiest.
Curve front_through(std::vector<Mark> marks) {
  std::ranges::sort(marks, {}, [](const Mark& mark) { return std::pair(mark.x, mark.y); });
  Curve front{.name = "Pareto front", .marks = {}, .line = true};
  for (const Mark& mark : marks)
    if (front.marks.empty() || mark.y < front.marks.back().y)
      front.marks.push_back({mark.x, mark.y});
  return front;
}

Figure front_of(const std::vector<Point>& once, const Unit& unit) {
  Figure figure{.id = "front",
                .title = "Time and energy for the same work",
                .x = "wall time, min",
                .y = unit.name,
                .log_x = true,
                .log_y = true};
  std::vector<double> sizes;
  for (const Point& point : once)
    if (complete(point) && point.data_set) sizes.push_back(*point.data_set);
  std::ranges::sort(sizes);
  // Sizes with one configuration have no front.
  std::vector<double> shared;
  for (std::size_t i = 1; i < sizes.size(); ++i)
    if (sizes[i] == sizes[i - 1] && (shared.empty() || shared.back() != sizes[i]))
      shared.push_back(sizes[i]);
  const std::vector<Series> all_series = series_of(once);
  for (const double size : shared) {
    std::vector<Mark> all;
    for (const Series& series : all_series) {
      // A single size goes without saying: its runs are told apart by their series.
      const std::string name =
          shared.size() == 1 ? series.name : fmt::format("{} samples", count_text(size));
      auto curve = std::ranges::find(figure.curves, name, &Curve::name);
      for (const Point& point : series.points) {
        if (!complete(point) || point.data_set != size) continue;
        const auto energy = in(unit, energy_kwh(point));
        all.push_back({wall_minutes(point)->value, energy->value, energy->half_width.value_or(0)});
        if (curve == figure.curves.end())
          curve = figure.curves.insert(curve, {.name = name, .marks = {}});
        curve->marks.push_back(all.back());
      }
    }
    Curve front = front_through(std::move(all));
    if (front.marks.size() > 1) figure.curves.push_back(std::move(front));
  }
  figure.note = "Only data sets on which several configurations were trained.";
  if (std::ranges::any_of(figure.curves, &Curve::line))
    figure.note +=
        " On the dashed line are the runs that no other run beats in both time and energy.";
  return figure;
}

}  // namespace

void add_cost(const Request& request, Page& page) {
  Section section{.id = "cost", .title = "Which runs are best?"};
  const Unit& energy = request.units.energy;
  const auto once = distinct(request.points);
  Table table{.id = "cost",
              .title = "Energy per sample, pass and epoch",
              .columns = configuration_columns(
                  {{"Wh per 1000 samples", "wh_per_1000_samples", true},
                   {"J per pass", "joules_per_pass", true},
                   {"Wh per epoch", "wh_per_epoch", true},
                   {fmt::format("energy-delay product, {} h", energy.name), "kwh_hours", true},
                   {"among runs with the same work", "standing"}})};
  table.columns.insert(table.columns.begin(), {"series", "series"});
  for (const Point& point : once) {
    const auto energy_per = [&](const std::optional<double>& count, double factor) {
      return cell_of(count ? derived(point, {.factor = factor / *count, .energy = 1, .hours = 0})
                           : std::nullopt);
    };
    auto cells = configuration_cells(point, {cell_of(wh_per_1000_samples(point)),
                                             energy_per(point.passes, 3.6e6),
                                             energy_per(point.epochs, 1000),
                                             cell_of(in(energy, energy_delay(point))),
                                             {standing(point, once)}});
    cells.insert(cells.begin(), {point.series});
    table.rows.push_back(std::move(cells));
  }
  table.notes = {
      "Runs do the same work if they have the same data set, epochs and label. `On the front` (the "
      "Pareto front) means that no other of these runs is better in time, energy and, where known, "
      "quality. Runs are named devices × local batch size. Samples and passes are those of "
      "training, but the energy includes evaluation."};
  table.aside = true;
  Figure front = front_of(once, energy);
  constexpr std::size_t fewest = 3;  // runs that a figure tells more of than a table
  std::size_t marks = 0;
  for (const Curve& curve : front.curves) marks += curve.line ? 0 : curve.marks.size();
  const auto cost = request.simulated.empty() ? cost_to_target(request) : std::nullopt;
  const bool first = cost && cost->asked;
  front.aside = marks < fewest || first;  // the front does not know who missed the target
  section.parts.emplace_back(std::move(front));
  section.parts.emplace_back(std::move(table));
  if (cost) add_target(*cost, request, section);
  if (first) section.title = "Which runs reach the target, and at what cost?";
  page.sections.insert(first ? page.sections.begin() : page.sections.end(), std::move(section));
}

}  // namespace parajoule::report

// Energy against device hours: the identity, and what is empirical about it.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "analysis/show/report/words.h"
#include "analysis/statistics/bootstrap.h"
#include "analysis/statistics/chance.h"
#include "analysis/statistics/decimal.h"
#include "analysis/statistics/regression.h"

namespace parajoule::report {
namespace {

/// "kWh per device hour".
std::string per_device_hour(const Units& units) { return units.power.name + "h per device hour"; }

struct Lines {
  std::vector<double> hours;
  std::vector<double> energies;
  std::vector<double> weights;  ///< empty unless each point has at least three repeats
  std::vector<int> repeats;
  std::vector<Point> points;
};

Lines lines_of(const std::vector<Point>& points) {
  Lines lines;
  bool weighted = true;
  for (const Point& point : points) {
    if (!point.energy_kwh || !point.device_hours) continue;
    lines.hours.push_back(point.device_hours->mean);
    lines.energies.push_back(point.energy_kwh->mean);
    lines.points.push_back(point);
    lines.repeats.push_back(point.repeats);
    const double deviation = point.energy_kwh->deviation.value_or(0);
    weighted = weighted && point.repeats >= 3 && deviation > 0;
    lines.weights.push_back(weighted ? point.repeats / deviation / deviation : 0);
  }
  if (!weighted) lines.weights.clear();
  return lines;
}

/// Slope, constant, residuals and R² of a line.
std::vector<Cell> fit_cells(const Lines& lines, bool weighted, const Units& units) {
  const auto found =
      weighted
          ? statistics::fit(statistics::line_design(lines.hours), lines.energies, lines.weights)
          : statistics::fit(statistics::line_design(lines.hours), lines.energies);
  if (!found) return {{"-"}, {"-"}, {"-"}, {"-"}};
  return {coefficient_cell(units.power, found->coefficients[1]),
          coefficient_cell(units.energy, found->coefficients[0]),
          {weighted ? "-" : supported(in(units.energy, found->residual_deviation), 0)},
          {fmt::format("{:.6f}", std::floor(found->r_squared * 1e6) / 1e6)}};
}

Table fits_of(const std::vector<Series>& all, const Lines& pooled, const Units& units) {
  Table table{
      .id = "lines",
      .title = "Linear fits of energy against device hours",
      .columns = {{"points", "points"},
                  {"least squares", "kind"},
                  {"configurations", "configurations"},
                  {"slope, " + per_device_hour(units), "slope_kw", true},
                  {"constant, " + units.energy.name, "constant_kwh", true},
                  {"residual standard deviation, " + units.energy.name, "residual_deviation_kwh"},
                  {"R²", "r_squared"}}};
  const auto add = [&](const std::string& name, const Lines& lines, bool weighted) {
    if (weighted && lines.weights.empty()) return;
    std::vector<Cell> cells = {
        {name}, {weighted ? "weighted" : "ordinary"}, {std::to_string(lines.hours.size())}};
    for (Cell& cell : fit_cells(lines, weighted, units)) cells.push_back(std::move(cell));
    table.rows.push_back(std::move(cells));
  };
  for (const bool weighted : {false, true}) {
    for (const Series& series : all) add(series.name, lines_of(series.points), weighted);
    if (all.size() > 1) add("all, each run once", pooled, weighted);
  }
  table.notes = {
      "± is half of Student's 95 % interval, from the scatter about the line and without the bias "
      "of the sensors. A dash means fewer than three configurations, or equal device hours in all "
      "of them. Weights are the inverse variances of the means; weighted fits need at least three "
      "repeats of each configuration."};
  return table;
}

/// Three digits behind the point of a number of kilowatts or kilowatt hours, or of what is small as
/// many as say something.
std::string short_text(const Unit& unit, double kilo) {
  return supported(in(unit, kilo), in(unit, std::min(0.0005, std::fabs(kilo) / 200)));
}

Table residuals_of(const Lines& pooled, const statistics::Fit& fit, const Unit& energy) {
  Table table{
      .id = "residuals",
      .title = "Residuals of one line for all series",
      .columns = {{"series", "series"},
                  {"devices", "devices"},
                  {"local batch", "local_batch_size"},
                  {"device hours", "device_hours"},
                  {"energy, " + energy.name, "energy_kwh"},
                  {"line, " + energy.name, "line_kwh"},
                  {"residual, " + energy.name, "residual_kwh"},
                  {"residual, %", "residual_percent"},
                  {"95 % prediction interval, ± " + energy.name, "prediction_half_width_95_kwh"}}};
  for (std::size_t i = 0; i < pooled.points.size(); ++i) {
    const std::vector<double> at = {1, pooled.hours[i]};
    const Point& point = pooled.points[i];
    const double open = point.energy_kwh->half_unit, residual = fit.residuals[i];
    table.rows.push_back(
        {{point.series, "", anchor_of(point)},
         {std::to_string(point.devices)},
         cell_of(point.local_batch),
         cell_of(pooled.hours[i], point.device_hours->half_unit),
         cell_of(in(energy, Derived{pooled.energies[i], open})),
         cell_of(in(energy, Derived{fit.at(at), open})),
         cell_of(in(energy,
                    Derived{residual, std::max(open, std::min(5e-5, std::fabs(residual) / 200))})),
         {fmt::format("{:+.1f}", 100 * residual / pooled.energies[i])},
         {short_text(energy, half_width_of_prediction(fit, at))}});
  }
  return table;
}

std::string interval_over(const std::vector<double>& powers, const Unit& unit) {
  const auto found = statistics::interval_of_mean(powers);
  if (!found) return "-";
  return fmt::format("{} to {}{}", short_text(unit, found->interval.low),
                     short_text(unit, found->interval.high),
                     found->resampled ? " (resampled: not normal)" : "");
}

std::vector<double> powers_of(const std::vector<Point>& points) {
  std::vector<double> powers;
  for (const Point& point : points)
    if (const auto power = energy_per_device_hour(point)) powers.push_back(power->value);
  return powers;
}

Table spread_of(const std::vector<Series>& all, const std::vector<Point>& once, const Unit& power) {
  Table table{.id = "constancy",
              .title = "How constant is energy per device hour?",
              .columns = {{"points", "points"},
                          {"configurations", "configurations"},
                          {"mean, " + power.name + "h per device hour", "mean_kw"},
                          {"95 % interval of the mean", "interval_95"},
                          {"standard deviation between configurations, %", "deviation_percent"},
                          {"least", "least_kw"},
                          {"most", "most_kw"}}};
  const auto add = [&](const std::string& name, const std::vector<double>& powers) {
    if (powers.empty()) return;
    const auto sample = sample_of(powers);
    table.rows.push_back(
        {{name},
         {std::to_string(powers.size())},
         {short_text(power, sample->mean)},
         {interval_over(powers, power)},
         {sample->deviation ? fmt::format("{:.1f}", 100 * *sample->deviation / sample->mean) : "-"},
         {short_text(power, std::ranges::min(powers))},
         {short_text(power, std::ranges::max(powers))}});
  };
  for (const Series& series : all) add(series.name, powers_of(series.points));
  if (all.size() > 1) add("all, each run once", powers_of(once));
  return table;
}

Table derived_of(const Series& series, std::size_t number, const Request& request) {
  const Unit &energy = request.units.energy, &power = request.units.power;
  const bool population = request.population;
  Table table{
      .id = fmt::format("figures-{}", number + 1),
      .title = fmt::format("{}: energy and samples per device hour", series.name),
      .columns = configuration_columns(
          {{"energy, " + energy.name, "energy_kwh", true},
           {"device hours", "device_hours", true},
           {"wall time, min", "wall_minutes", true},
           {per_device_hour(request.units), "kwh_per_device_hour", true},
           {"sensor bias, ± " + per_device_hour(request.units), "kwh_per_device_hour_bias"},
           {"10⁶ samples per device hour", "million_samples_per_device_hour", true},
           {"samples/s per device", "samples_per_second_per_device", true},
           {"passes per device hour", "passes_per_device_hour", true},
           {"Wh per 1000 samples", "wh_per_1000_samples", true},
           {population ? "population standard deviation of energy, %"
                       : "standard deviation of energy, %",
            population ? "energy_population_deviation_percent" : "energy_deviation_percent"}})};
  for (const Point& point : series.points) {
    auto cells = configuration_cells(point);
    const auto mean = energy_per_device_hour(point);
    cells.push_back(fine_cell_of(in(energy, energy_kwh(point))));
    cells.push_back(fine_cell_of(device_hours(point)));
    cells.push_back(fine_cell_of(wall_minutes(point)));
    cells.push_back(fine_cell_of(in(power, mean)));
    cells.push_back({mean && point.bias ? short_text(power, mean->value * *point.bias) : "-"});
    for (const auto& value :
         {millions_of_samples_per_device_hour(point), samples_per_second_and_device(point),
          passes_per_device_hour(point), wh_per_1000_samples(point)})
      cells.push_back(fine_cell_of(value));
    const auto deviation = point.energy_kwh ? point.energy_kwh->deviation : std::nullopt;
    const double shown = !deviation ? 0
                         : population
                             ? statistics::population_from_sample(*deviation, point.repeats)
                             : *deviation;
    cells.push_back(
        {deviation ? fmt::format("{:.2f}", 100 * shown / point.energy_kwh->mean) : "-"});
    table.rows.push_back(std::move(cells));
  }
  table.notes = {
      "Numbers are rounded to the input's precision. ± is half of Student's 95 % interval over the "
      "repeats; where only standard deviations are known, those of energy and device hours are "
      "taken as independent. Sensor bias is a systematic error: it shifts all rows the same way, "
      "and repeating runs does not reduce it."};
  return table;
}

Figure figure_of(const std::vector<Series>& all, const Lines& pooled,
                 const std::optional<statistics::Fit>& found, const Unit& unit) {
  Figure figure{.id = "energy-line",
                .title = "Energy against device hours",
                .x = "device hours",
                .y = unit.name,
                .log_x = true,
                .log_y = true,
                .curves = series_curves(all, device_hours, energy_kwh, unit)};
  if (found) {
    const auto [least, most] = std::ranges::minmax(pooled.hours);
    Curve line{.name = "one line for all", .marks = {}, .line = true};
    for (int i = 0; i <= 40; ++i) {
      const double x = least * std::pow(most / least, i / 40.0);
      line.marks.push_back({x, in(unit, found->at(std::vector<double>{1, x}))});
    }
    figure.curves.push_back(std::move(line));
  }
  figure.note = found
                    ? "Both axes are logarithmic, so a straight line with a constant looks curved."
                    : "Both axes are logarithmic.";
  return figure;
}

Figure power_figure(const std::vector<Series>& all, const Unit& unit) {
  return {.id = "power",
          .title = "Energy per device hour",
          .x = "device hours",
          .y = unit.name + "h per device hour",
          .log_x = true,
          .curves = series_curves(all, device_hours, energy_per_device_hour, unit),
          .note = "Means; bars are 95 % intervals over the repeats, where there are any."};
}

/// Whether a line describes the means within what their repeats scatter: only then a person sees
/// it. The test takes five repeats of each configuration.
bool holds(const Lines& pooled, Section& section) {
  if (pooled.weights.empty()) return false;
  const auto found = statistics::described(statistics::line_design(pooled.hours), pooled.energies,
                                           pooled.weights, pooled.repeats);
  if (!found || found->p < statistics::level) return false;
  section.say(
      fmt::format("One line fits all means within the scatter of their repeats: F({}, {:.0f}) = "
                  "{:.1f}, p {} (Johansen's test, for weights from few repeats).",
                  found->more, found->degrees, found->f, p_text(found->p)));
  return true;
}

void say_of_one_line(const Request& request, Section& section) {
  const auto apart = of_one_series(request.points);
  std::vector<std::vector<double>> x, y;
  for (const Series& series : series_of(apart)) {
    const Lines lines = lines_of(series.points);
    x.push_back(lines.hours);
    y.push_back(lines.energies);
  }
  const auto found = statistics::one_line_suffices(x, y);
  if (!found || found->p >= statistics::level) return;
  const std::size_t shared = request.points.size() - apart.size();
  section.say(fmt::format(
      "The series need separate lines of energy against {} hours: F({}, {}) = {:.1f}, p {}{}.",
      request.device, found->more, found->degrees, found->f, p_text(found->p),
      shared == 0 ? "" : fmt::format(", without the {} rows that are in several series", shared)));
}

/// A modelled energy is a formula's, and its constancy may be the formula's too.
void say_of_labels(const std::vector<Point>& once, Page& page) {
  for (const std::string label : {"modelled", "simulated"}) {
    const auto count = std::size_t(std::ranges::count(once, label, &Point::label));
    if (count == 0) continue;
    page.not_supported.push_back(
        count == once.size()
            ? fmt::format("All energies are {}, not measured.", label)
            : fmt::format("{} of {} energies are {}, not measured.", count, once.size(), label));
    double bias = 0;
    for (const Point& point : once)
      if (point.label == label) bias = std::max(bias, point.bias.value_or(0));
    if (label == "modelled" && bias > 0)
      page.not_supported.push_back(
          fmt::format("The model's uncertainty is about ± {:.0f} %. That is a rough estimate, not "
                      "a confidence interval, and repeats do not reduce it.",
                      100 * bias));
  }
}

}  // namespace

void add_energy_line(const Request& request, Page& page) {
  const Unit &energy = request.units.energy, &power = request.units.power;
  const auto all = series_of(request.points);
  const auto once = distinct(request.points);
  const bool study = request.relation.scaled;
  // A line through runs that have nothing in common would be nobody's.
  const Lines pooled = study ? lines_of(once) : Lines();
  const auto found = statistics::fit(statistics::line_design(pooled.hours), pooled.energies);
  Section section{.id = "energy-per-device-hour",
                  .title = fmt::format("Does energy follow {} hours?", request.device)};
  say_of_labels(once, page);
  const bool line = found && holds(pooled, section);
  section.parts.emplace_back(power_figure(all, power));
  section.parts.emplace_back(figure_of(all, pooled, line ? found : std::nullopt, energy));
  section.parts.emplace_back(spread_of(all, once, power));
  if (study) say_of_one_line(request, section);
  section.parts.emplace_back(fits_of(all, pooled, request.units));
  if (found) section.parts.emplace_back(residuals_of(pooled, *found, energy));
  for (std::size_t i = 0; i < all.size(); ++i)
    section.parts.emplace_back(derived_of(all[i], i, request));
  for (auto& part : section.parts) {
    if (auto* figure = std::get_if<Figure>(&part)) figure->aside = !study;
    if (auto* table = std::get_if<Table>(&part))
      table->aside = !((study && all.size() > 1 && table->id == "constancy") ||
                       (line && table->id == "lines"));
  }
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

// Energy per device hour against samples and passes per device hour, together.

#include <algorithm>
#include <cmath>
#include <functional>
#include <numbers>
#include <set>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "analysis/show/report/words.h"
#include "analysis/statistics/chance.h"
#include "analysis/statistics/decimal.h"
#include "analysis/statistics/regression.h"

namespace parajoule::report {
namespace {

constexpr double tight = 10;  // the usual rule of thumb for variance inflation

struct Term {
  std::string name;
  std::string csv;
  std::function<double(const Point&)> value;
};

struct Model {
  std::string name;
  std::string title;
  std::vector<Term> terms = {};
  std::vector<std::string> constant = {};  ///< covariates that do not vary, so cannot be asked for
};

double samples_of(const Point& point) { return millions_of_samples_per_device_hour(point)->value; }
double passes_of(const Point& point) { return passes_per_device_hour(point)->value / 1000; }

std::string without_unit(const std::string& name) { return name.substr(0, name.find(',')); }

double doublings(double number) { return std::log(number) / std::numbers::ln2; }

/// Those that have all numbers.
std::vector<Point> usable(const std::vector<Point>& points) {
  std::vector<Point> found;
  for (const Point& point : points)
    if (energy_per_device_hour(point) && millions_of_samples_per_device_hour(point) &&
        passes_per_device_hour(point) && point.local_batch && point.devices > 0)
      found.push_back(point);
  return found;
}

Model covariates(const std::vector<Point>& points) {
  Model all, kept{.name = "all", .title = "both rates and covariates"};
  all.terms = {{"samples per device hour, 10⁶", "samples", samples_of},
               {"passes per device hour, 10³", "passes", passes_of},
               {"local batch, doublings", "log2_local_batch",
                [](const Point& point) { return doublings(*point.local_batch); }},
               {"devices, doublings", "log2_devices",
                [](const Point& point) { return doublings(point.devices); }}};
  if (std::ranges::all_of(points, [](auto& point) { return point.nodes().has_value(); }))
    all.terms.push_back({"nodes per device", "nodes_per_device",
                         [](const Point& point) { return *point.nodes() / point.devices; }});
  std::set<std::string> kinds;
  for (const Point& point : points) kinds.insert(point.hardware);
  for (auto kind = std::next(kinds.begin()); kind != kinds.end(); ++kind)
    all.terms.push_back({"hardware is " + *kind, "hardware", [name = *kind](const Point& point) {
                           return double(point.hardware == name);
                         }});
  for (Term& term : all.terms) {
    std::set<double> values;
    for (const Point& point : points) values.insert(term.value(point));
    if (values.size() > 1)
      kept.terms.push_back(term);
    else
      kept.constant.push_back(without_unit(term.name));
  }
  if (kinds.size() == 1) kept.constant.push_back("hardware");
  return kept;
}

statistics::Design design_of(const std::vector<Point>& points, const std::vector<Term>& terms) {
  statistics::Design rows;
  for (const Point& point : points) {
    rows.push_back({1});
    for (const Term& term : terms) rows.back().push_back(term.value(point));
  }
  return rows;
}

std::string factor_text(double factor) {
  return std::isfinite(factor) ? fmt::format("{:.1f}", factor) : "∞";
}

/// Mean power of a kind of device, in kilowatts a device of the run: `gpu`, `cpu`, `memory`.
std::optional<double> power_of_kind(const Point& point, const std::string& kind) {
  const auto found = point.kinds.find(kind);
  if (found == point.kinds.end() || !point.device_hours) return {};
  return found->second / point.device_hours->mean;
}

struct Found {
  std::optional<statistics::Fit> fit;
  std::vector<std::string> inseparable;  ///< terms whose numbers the others nearly fix
};

/// The table of one model.
Found add_model(const std::vector<Point>& points, const Model& model, const Unit& unit,
                Section& section) {
  const statistics::Design rows = design_of(points, model.terms);
  std::vector<double> powers;
  for (const Point& point : points) powers.push_back(energy_per_device_hour(point)->value);
  const auto factors = statistics::variance_inflation(rows);
  const auto found = statistics::fit(rows, powers);
  Table table{.id = "regression-" + model.name,
              .title = fmt::format("Regression of mean power per device ({}) on {}", unit.name,
                                   model.title),
              .columns = {{"term", "term"},
                          {"coefficient, " + unit.name, "coefficient_kw", true},
                          {"p", "p"},
                          {"variance inflation factor", "variance_inflation"}}};
  std::vector<std::string> inseparable;
  for (std::size_t i = 0; i <= model.terms.size(); ++i) {
    std::vector<Cell> cells = {{i == 0 ? "constant" : model.terms[i - 1].name}, {"-"}, {"-"}};
    if (found) {
      const statistics::Coefficient& c = found->coefficients[i];
      cells[1] = coefficient_cell(unit, c);
      cells[2] = {p_cell(c.p)};
    }
    cells.push_back({i == 0 ? "-" : factor_text(factors[i])});
    if (i > 0 && factors[i] > tight) inseparable.push_back(without_unit(model.terms[i - 1].name));
    table.rows.push_back(std::move(cells));
  }
  table.notes = {found
                     ? fmt::format("{} configurations, {} degrees of freedom, R² {:.4f}, residual "
                                   "standard deviation {} {}. ± is half of the 95 % interval.",
                                   points.size(), found->degrees, found->r_squared,
                                   supported(in(unit, found->residual_deviation), 0), unit.name)
                     : fmt::format("Not fitted: {} configurations are too few for {} coefficients, "
                                   "or terms are collinear.",
                                   points.size(), model.terms.size() + 1)};
  section.parts.emplace_back(std::move(table));
  return {found, std::move(inseparable)};
}

struct Rate {
  const char* id;
  const char* name;
  std::optional<Derived> (*of)(const Point&);
  bool log;
};

Figure figure_of(const std::vector<Series>& all, const Rate& rate, const Unit& unit) {
  return {.id = rate.id,
          .title = fmt::format("Mean power against {}", rate.name),
          .x = rate.name,
          .y = unit.name,
          .log_x = rate.log,
          .curves = series_curves(all, rate.of, energy_per_device_hour, unit)};
}

/// What each kind of device draws, and how that goes with both rates.
void add_kinds(const std::vector<Point>& points, const Model& rates, Section& section) {
  std::set<std::string> kinds;
  for (const Point& point : points)
    for (const auto& [kind, energy] : point.kinds) kinds.insert(kind);
  if (kinds.empty()) return;
  Table powers{.id = "kinds",
               .title = "Mean power by kind of device, W per device",
               .columns = configuration_columns()};
  for (const std::string& kind : kinds) powers.columns.push_back({kind, kind + "_watts"});
  for (const Point& point : points) {
    auto cells = configuration_cells(point);
    for (const std::string& kind : kinds) {
      const auto power = power_of_kind(point, kind);
      cells.push_back({power ? supported(1000 * *power, 0.5 * *power) : "-"});
    }
    powers.rows.push_back(std::move(cells));
  }
  section.parts.emplace_back(std::move(powers));
  Table table{.id = "kinds-regression",
              .title = "Regression of these powers on both rates: additional W",
              .columns = {{"kind", "kind"}, {"configurations", "configurations"}}};
  for (const Term& term : rates.terms)
    table.columns.push_back({"per unit of " + term.name, term.csv + "_watts", true});
  for (const std::string& kind : kinds) {
    std::vector<Point> with;
    std::vector<double> watts;
    for (const Point& point : points)
      if (const auto power = power_of_kind(point, kind)) {
        with.push_back(point);
        watts.push_back(1000 * *power);
      }
    const auto found = statistics::fit(design_of(with, rates.terms), watts);
    std::vector<Cell> cells = {{kind}, {std::to_string(with.size())}};
    for (std::size_t i = 0; i < rates.terms.size(); ++i)
      cells.push_back(found ? coefficient_cell({"W"}, found->coefficients[i + 1]) : Cell{"-"});
    table.rows.push_back(std::move(cells));
  }
  if (!rates.terms.empty()) section.parts.emplace_back(std::move(table));
}

/// The rates that power depends on, a sentence each: by a model whose terms can be told apart, at
/// 5 % together.
std::vector<std::string> effects_of(const Found& found, const Model& model, const Unit& unit) {
  std::vector<std::string> told;
  if (!found.fit || !found.inseparable.empty()) return told;
  std::vector<double> p;
  for (std::size_t i = 1; i <= model.terms.size(); ++i) p.push_back(found.fit->coefficients[i].p);
  const std::vector<double> adjusted = statistics::by_holm(p);
  for (std::size_t i = 0; i < model.terms.size(); ++i) {
    const statistics::Coefficient& c = found.fit->coefficients[i + 1];
    const Term& term = model.terms[i];
    if (adjusted[i] >= statistics::level || (term.csv != "samples" && term.csv != "passes"))
      continue;
    told.push_back(fmt::format("Power changes by {} {} with each {} {}",
                               supported(in(unit, c.estimate), 0, in(unit, c.half_width)),
                               unit.name, term.csv == "samples" ? "million" : "thousand",
                               without_unit(term.name)));
  }
  return told;
}

}  // namespace

void add_intensity(const Request& request, Page& page) {
  Section section{.id = "rates", .title = "Does power depend on samples, or on passes?"};
  const auto points = usable(distinct(request.points));
  if (points.empty()) return page.sections.push_back(std::move(section));
  const auto all = series_of(request.points);
  const Unit& unit = request.units.power;
  const Model model = covariates(points);
  Model two{.name = "two", .title = "both rates"};
  for (const Term& term : model.terms)
    if (term.csv == "samples" || term.csv == "passes") two.terms.push_back(term);
  Section tables;
  add_model(points, two, unit, tables);
  const Found found = add_model(points, model, unit, tables);
  add_kinds(points, two, tables);
  const auto effects =
      request.relation.scaled ? effects_of(found, model, unit) : std::vector<std::string>();
  for (const std::string& effect : effects) {
    section.say(effect + ", by a model of all configurations (95 % interval).");
    page.supported.push_back(effect + ".");
  }
  for (const Rate& rate :
       {Rate{"samples-rate", "10⁶ samples per device hour", millions_of_samples_per_device_hour,
             false},
        Rate{"passes-rate", "passes per device hour", passes_per_device_hour, true}}) {
    Figure figure = figure_of(all, rate, unit);
    figure.aside = effects.empty();
    section.parts.emplace_back(std::move(figure));
  }
  for (auto& part : tables.parts) {
    auto& table = std::get<Table>(part);
    table.aside = effects.empty() || table.id != "regression-all";
    section.parts.emplace_back(std::move(table));
  }
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

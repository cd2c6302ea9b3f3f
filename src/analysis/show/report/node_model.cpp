// Energy per device hour as a device's own and its share of the node.

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "analysis/statistics/chance.h"
#include "analysis/statistics/decimal.h"
#include "analysis/statistics/regression.h"

namespace parajoule::report {
namespace {

struct Shares {
  std::vector<double> nodes_per_device;
  std::vector<double> powers;
};

std::optional<Derived> nodes_per_device(const Point& point) {
  const auto nodes = point.nodes();
  return nodes ? std::optional(Derived{*nodes / point.devices, 0}) : std::nullopt;
}

Shares shares_of(const std::vector<Point>& points) {
  Shares shares;
  for (const Point& point : points) {
    const auto power = energy_per_device_hour(point), share = nodes_per_device(point);
    if (!power || !share) continue;
    shares.nodes_per_device.push_back(share->value);
    shares.powers.push_back(power->value);
  }
  return shares;
}

std::optional<statistics::Fit> add_row(Table& table, const std::string& name, const Shares& shares,
                                       const Unit& unit) {
  const std::set<double> different(shares.nodes_per_device.begin(), shares.nodes_per_device.end());
  const auto found =
      statistics::fit(statistics::line_design(shares.nodes_per_device), shares.powers);
  std::vector<Cell> cells = {
      {name}, {std::to_string(shares.powers.size())}, {std::to_string(different.size())}};
  if (found)
    for (const statistics::Coefficient& c : found->coefficients)
      cells.push_back(coefficient_cell(unit, c));
  else
    cells.insert(cells.end(), {{"-"}, {"-"}});
  cells.push_back(found ? cell_of(in(unit, found->residual_deviation)) : Cell{"-"});
  cells.push_back({found ? fmt::format("{:.4f}", found->r_squared) : "-"});
  table.rows.push_back(std::move(cells));
  return found;
}

Figure figure_of(const std::vector<Series>& all, const std::optional<statistics::Fit>& found,
                 const Unit& unit) {
  Figure figure{.id = "node-model",
                .title = "Mean power against nodes per device",
                .x = "nodes per device",
                .y = unit.name,
                .curves = series_curves(all, nodes_per_device, energy_per_device_hour, unit)};
  if (found) {
    Curve line{.name = "device + host × nodes per device", .marks = {}, .line = true};
    for (const double x : {0.0, 1.0})
      line.marks.push_back({x, in(unit, found->at(std::vector{1.0, x}))});
    figure.curves.push_back(std::move(line));
  }
  return figure;
}

/// Whether both parts are there at all: each above zero, at 5 % together.
bool holds(const statistics::Fit& found) {
  std::vector<double> p;
  for (const statistics::Coefficient& c : found.coefficients) p.push_back(c.estimate > 0 ? c.p : 1);
  return std::ranges::max(statistics::by_holm(p)) < statistics::level;
}

}  // namespace

void add_node_model(const Request& request, Page& page) {
  const Unit& unit = request.units.power;
  Table table{.id = "node-model",
              .title = "Energy per device hour = device + host × nodes ÷ devices",
              .columns = {{"points", "points"},
                          {"configurations", "configurations"},
                          {"different nodes per device", "shares"},
                          {"device, " + unit.name, "device_kw", true},
                          {"host, " + unit.name + " per node", "host_kw", true},
                          {"residual standard deviation, " + unit.name, "residual_deviation_kw"},
                          {"R²", "r_squared"}}};
  const auto all = series_of(request.points);
  const bool study = request.relation.scaled;
  bool each_holds = true;
  for (const Series& series : all)
    if (const auto own = add_row(table, series.name, shares_of(series.points), unit))
      each_holds = each_holds && holds(*own);
  // A model of runs that have nothing in common would be nobody's.
  const auto found = add_row(table, "all, each run once",
                             study ? shares_of(distinct(request.points)) : Shares(), unit);
  const bool supported_by = found && holds(*found);
  Section section{.id = "node",
                  .title = fmt::format("How much power does a {} take, and how much its node?",
                                       request.device)};
  if (supported_by) {
    const auto &device = found->coefficients[0], &host = found->coefficients[1];
    const std::string told =
        fmt::format("A {0} takes {1} {3} and the rest of its node {2} {3}", request.device,
                    supported(in(unit, device.estimate), 0, in(unit, device.half_width)),
                    supported(in(unit, host.estimate), 0, in(unit, host.half_width)), unit.name);
    page.supported.push_back(told + ", by a model of all configurations.");
    section.say(told +
                " (95 % intervals from the scatter about the model). The rest is everything else "
                "that is metered on a node, including idle devices if the run has the node to "
                "itself. If batch size or data set change together with the nodes per device, "
                "their effect is in these numbers too.");
    if (request.nodes_assumed)
      section.say(
          fmt::format("Some inputs do not say how many devices a node has; {:.0f} are assumed "
                      "(--devices-per-node).",
                      request.assumed.devices_per_node));
  }
  Figure figure = figure_of(all, supported_by ? found : std::nullopt, unit);
  figure.aside = !supported_by;
  table.aside = !supported_by || !each_holds;
  section.parts.emplace_back(std::move(figure));
  section.parts.emplace_back(std::move(table));
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

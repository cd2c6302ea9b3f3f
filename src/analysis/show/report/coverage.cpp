// What is metered, what is not, and what the latter could add.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/show/report/sections.h"
#include "analysis/show/report/whole_node.h"
#include "analysis/statistics/decimal.h"

namespace parajoule::report {
namespace {

bool is_of_nodes(const Point& point) { return metered_parts(point) == "whole nodes"; }

double total(double metered, double node_hours, double watts, double loss, double cooling) {
  return (metered + node_hours * watts / 1000) * (1 + loss) * cooling;
}

/// Kilowatt hours with all that nobody metered.
Band totals_of(const Point& point, const Assumptions& assumed) {
  const double metered = point.energy_kwh->mean;
  if (is_of_nodes(point)) return {metered * assumed.cooling.low, metered * assumed.cooling.high};
  const double node_hours = *point.wall_hours() * *point.nodes();
  return {total(metered, node_hours, assumed.node_watts.low, assumed.supply_loss.low,
                assumed.cooling.low),
          total(metered, node_hours, assumed.node_watts.high, assumed.supply_loss.high,
                assumed.cooling.high)};
}

std::vector<Cell> row_of(const Point& point, const Assumptions& assumed, const Unit& energy) {
  const double metered = point.energy_kwh->mean;
  const auto [low, high] = totals_of(point, assumed);
  const double open = metered * 0.005;  // an assumption has no more than three digits
  std::optional<Derived> bias;
  if (point.bias) bias = Derived{metered * *point.bias, open / 5};
  return configuration_cells(point,
                             {cell_of(in(energy, energy_kwh(point))),
                              cell_of(in(energy, bias)),
                              cell_of(in(energy, Derived{low, open})),
                              cell_of(in(energy, Derived{high, open})),
                              {fmt::format("{:.2f} to {:.2f}", low / metered, high / metered)}});
}

/// The rest of each configuration: what its own meter has, or what the runs with one let expect.
Table whole_nodes(const std::vector<Point>& once, const Unmetered& unmetered, const Unit& energy) {
  Table table{
      .id = "whole-nodes",
      .title = "Energy of whole nodes",
      .columns = configuration_columns({{"metered parts, " + energy.name, "metered_kwh", true},
                                        {"not metered, " + energy.name, "rest_kwh", true},
                                        {"whole nodes, " + energy.name, "whole_kwh"},
                                        {"from", "from"}})};
  for (const Point& point : once) {
    if (!point.energy_kwh || !point.wall_hours() || !point.nodes()) continue;
    auto cells = configuration_cells(point, {cell_of(in(energy, energy_kwh(point)))});
    const double parts = point.energy_kwh->mean, open = parts * 0.0005;
    if (point.whole_kwh) {
      cells.insert(cells.end(), {cell_of(in(energy, Derived{point.whole_kwh->mean - parts, open})),
                                 cell_of(in(energy, Derived{point.whole_kwh->mean, open})),
                                 {"their own meter"}});
    } else {
      const Unmetered::Rest rest = unmetered.of(point);
      cells.push_back(cell_of(in(energy, Derived{rest.kwh, open, rest.half_width})));
      cells.push_back(cell_of(in(energy, Derived{parts + rest.kwh, open})));
      cells.push_back({rest.within ? "fitted" : "fitted, beyond the powers that were seen"});
    }
    table.rows.push_back(std::move(cells));
  }
  table.notes = {
      "± of the part that is not metered: 95 % prediction interval for one more run. It holds for "
      "nodes like those that have a whole-node meter."};
  return table;
}

void add_whole_nodes(const Request& request, Section& section, Page& page) {
  auto once = distinct(request.points);
  const auto unmetered = unmetered_of(once);
  if (!unmetered) return;
  const bool related = once.size() == 1 || request.relation.scaled || request.relation.comparable;
  if (!related) {  // another node says nothing of theirs
    std::erase_if(once, [](const Point& point) { return !point.whole_kwh; });
    section.parts.emplace_back(whole_nodes(once, *unmetered, request.units.energy));
    return;
  }
  const auto count = std::ranges::count_if(once, [](auto& point) { return bool(point.whole_kwh); });
  std::string told;
  if (const auto& line = unmetered->line) {
    const statistics::Coefficient &constant = line->coefficients[0], &slope = line->coefficients[1];
    told = fmt::format(
        "Besides its metered parts, a node takes {} W plus {} W per metered watt, fitted to {} "
        "configurations with a whole-node meter",
        supported(1000 * constant.estimate, 0.05, 1000 * constant.half_width),
        supported(slope.estimate, 0.0005, slope.half_width), count);
  } else {
    const auto half = half_width(unmetered->mean);
    told = fmt::format(
        "Besides its metered parts, a node takes {} W, the mean of {} configurations with a "
        "whole-node meter; whether this grows with the load can be told from three configurations "
        "that differ in power",
        half ? supported(1000 * unmetered->mean.mean, 0.05, 1000 * *half)
             : supported(1000 * unmetered->mean.mean, 0.05),
        count);
  }
  section.say(told + ".");
  page.supported.push_back(told + ".");
  section.parts.emplace_back(whole_nodes(once, *unmetered, request.units.energy));
}

/// Runs in which a device was lost, or metered late: what it took then is in no number.
void add_partial(const Request& request, Page& page) {
  for (const Point& point : distinct(request.points)) {
    if (point.partial.empty() || !point.energy_kwh) continue;

    page.not_supported.push_back(
        fmt::format("{} took more energy than it says here: some devices were metered for a part "
                    "of the time only ({}).",
                    point.series, fmt::join(point.partial, "; ")));
  }
}

/// `factors`: what all of it would be, relative to what is metered.
void say_what_is_missing(const Request& request, Band factors, Section& section) {
  const Assumptions& assumed = request.assumed;
  const auto nodes = std::ranges::count_if(request.points, is_of_nodes);
  const std::string cooling = fmt::format("a PUE of {:.2f} to {:.2f} (--cooling)",
                                          assumed.cooling.low, assumed.cooling.high);
  if (nodes == std::ssize(request.points)) {
    section.say("These energies are of whole nodes. Cooling is not included: with " + cooling +
                ", the total would be that many times as much.");
    return;
  }
  const bool gpus = std::ranges::all_of(
      request.points, [](const Point& point) { return metered_parts(point) == "GPUs alone"; });
  section.say(
      gpus ? "Only the GPUs are included. Processors, memory, network, mainboards, disks, fans, "
             "losses in power supplies and cooling are not."
           : "Only what is measured or modelled is included: processors, memory, devices. Network, "
             "mainboards, "
             "disks, fans, losses in power supplies and cooling are not.");
  section.say(fmt::format(
      "With them{}, the total would be {:.1f} to {:.1f} times as much, assuming {:.0f} to {:.0f} W "
      "per node for network, mainboard, disks and fans (--node-watts), {:.0f} to {:.0f} % losses "
      "in power supplies (--supply-loss), and {}.",
      gpus ? ", but without processors and memory" : "", factors.low, factors.high,
      assumed.node_watts.low, assumed.node_watts.high, 100 * assumed.supply_loss.low,
      100 * assumed.supply_loss.high, cooling));
  if (nodes > 0) section.say("Where Slurm or MLPerf counted, only cooling is missing.");
}

}  // namespace

void add_coverage(const Request& request, Page& page) {
  add_partial(request, page);
  Section section{.id = "coverage", .title = "What is not in these numbers?"};
  const Assumptions& assumed = request.assumed;
  const Unit& energy = request.units.energy;
  Table table{
      .id = "coverage",
      .title = "Metered energy, and an estimate of the total",
      .columns = configuration_columns({{"metered, " + energy.name, "metered_kwh", true},
                                        {"sensor bias, ± " + energy.name, "bias_kwh"},
                                        {"total, low estimate, " + energy.name, "low_kwh"},
                                        {"total, high estimate, " + energy.name, "high_kwh"},
                                        {"factor", "factor"}}),
      .aside = true};
  double least = INFINITY, most = 0;
  for (const Point& point : distinct(request.points)) {
    if (!point.energy_kwh || !point.wall_hours() || !point.nodes()) continue;
    table.rows.push_back(row_of(point, assumed, energy));
    const auto [low, high] = totals_of(point, assumed);
    least = std::min(least, low / point.energy_kwh->mean);
    most = std::max(most, high / point.energy_kwh->mean);
  }
  if (!table.rows.empty()) {
    say_what_is_missing(request, {least, most}, section);
    section.parts.emplace_back(std::move(table));
  }
  add_whole_nodes(request, section, page);
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

// Hardware against hardware, on equal configurations.

#include <algorithm>
#include <cmath>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "analysis/show/report/words.h"
#include "analysis/statistics/difference.h"

namespace parajoule::report {
namespace {

using Pairs = std::vector<std::pair<const Point*, const Point*>>;

/// Equal work on different hardware. Of many runs that nothing tells apart, the first pairs alone.
Pairs pairs_of(const std::vector<Point>& once) {
  constexpr std::size_t most = 1000;
  const auto work = [](const Point& point) {
    return std::tie(point.devices, point.local_batch, point.global_batch, point.data_set,
                    point.epochs, point.label, point.variant);
  };
  std::map<decltype(work(once[0])), std::map<std::string_view, std::vector<const Point*>>> all;
  for (const Point& point : once) all[work(point)][point.hardware].push_back(&point);
  Pairs pairs;
  for (const Point& a : once) {
    const auto first = std::ptrdiff_t(pairs.size());
    for (const auto& [hardware, others] : all.at(work(a))) {
      if (hardware == a.hardware) continue;
      for (const Point* b : others)
        if (&a < b && pairs.size() < most) pairs.emplace_back(&a, b);
    }
    std::sort(pairs.begin() + first, pairs.end());
    if (pairs.size() == most) break;
  }
  return pairs;
}

struct Quantity {
  std::string name;
  std::optional<Derived> (*number)(const Point&);
  Unit unit = {};
};

/// Sensors of two types each have their bias, which no repeat shows.
double bias_of_difference(const Point& a, const Point& b, const Quantity& quantity, double first,
                          double second) {
  if (quantity.number != energy_kwh) return 0;
  return std::hypot(first * a.bias.value_or(0), second * b.bias.value_or(0));
}

void add_row(Table& table, const Point& a, const Point& b, const Quantity& quantity) {
  const auto first = quantity.number(a), second = quantity.number(b);
  if (!first || !second) return;
  const auto found = statistics::difference({first->value, first->deviation, a.repeats},
                                            {second->value, second->deviation, b.repeats});
  const double percent = 100 / first->value;
  const double bias = bias_of_difference(a, b, quantity, first->value, second->value);
  std::vector<Cell> cells = {{fmt::format("{} → {}", a.hardware, b.hardware)},
                             {name_of(a), "", anchor_of(a)},
                             {quantity.name},
                             cell_of(in(quantity.unit, first)),
                             cell_of(in(quantity.unit, second)),
                             {fmt::format("{:+.2f}", percent * (second->value - first->value))}};
  if (found) {
    cells.back().spread = fmt::format("{:.2f}", percent * found->half_width);
    cells.push_back({p_cell(found->p)});
    cells.push_back({fmt::format("{:.2f}", percent * detectable(*found))});
  } else {
    cells.insert(cells.end(), {{"-"}, {"-"}});
  }
  const bool within_bias = std::fabs(second->value - first->value) < bias;
  const bool repeated = !a.preliminary() && !b.preliminary();
  cells.push_back({!found && repeated          ? "repeats do not scatter: no test"
                   : !found                    ? "no repeats: no test †"
                   : !found->distinguishable() ? "not distinguishable"
                   : within_bias               ? "repeats differ; within the sensors' bias"
                                               : "different"});
  table.rows.push_back(std::move(cells));
}

}  // namespace

void add_hardware(const Request& request, Page& page) {
  Section section{.id = "hardware", .title = "Does other hardware take less time or energy?"};
  Table table{.id = "hardware",
              .title = "Equal configurations on different hardware",
              .columns = {{"hardware", "hardware"},
                          {"devices × local batch", "configuration"},
                          {"of", "quantity"},
                          {"first", "first", true},
                          {"second", "second", true},
                          {"difference, %", "difference_percent", true},
                          {"p", "p"},
                          {"smallest detectable, %", "detectable_percent"},
                          {"verdict", "verdict"}}};
  const Unit& energy = request.units.energy;
  const Quantity quantities[] = {{"wall time, min", wall_minutes},
                                 {"device hours", device_hours},
                                 {"energy, " + energy.name, energy_kwh, energy}};
  const auto once = distinct(request.points);
  for (const auto& [a, b] : pairs_of(once))
    for (const Quantity& quantity : quantities) add_row(table, *a, *b, quantity);
  table.notes = {
      "Two-sided Welch test at 5 % for each row. `Smallest detectable` is the difference that this "
      "number of repeats detects with a power of 80 %. Energies from different sensors also differ "
      "by the bias of the sensors."};
  table.aside = !request.relation.scaled && !request.relation.comparable;
  if (!table.rows.empty()) section.parts.emplace_back(std::move(table));
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

#include "analysis/show/report/study_page.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <tuple>

#include "analysis/show/report/sections.h"
#include "analysis/show/report/simulated_page.h"

namespace parajoule::report {
namespace {

/// Equal work is equal data, epochs and global batch, however the ranks share it.
bool do_equal_work(const Point& a, const Point& b) {
  const auto work = [](const Point& point) {
    return std::tie(point.global_batch, point.data_set, point.epochs, point.label);
  };
  if (work(a) != work(b) || (!a.data.empty() && !b.data.empty() && a.data != b.data)) return false;
  if (a.global_batch && a.data_set && a.epochs) return true;
  return a.devices == b.devices && a.local_batch == b.local_batch;  // all that is known of it
}

/// Series of several configurations are compared on equal numbers of ranks.
bool share_a_configuration(const Series& a, const Series& b) {
  const bool single = a.points.size() == 1 && b.points.size() == 1;
  return std::ranges::any_of(a.points, [&](const Point& one) {
    return std::ranges::any_of(b.points, [&](const Point& other) {
      return do_equal_work(one, other) &&
             (single || one.devices == other.devices ||
              one.devices + one.servers == other.devices + other.servers);
    });
  });
}

bool may_be_short_for(const std::string& folder, const std::string& longer) {
  return folder.empty() || folder == longer || longer.ends_with('/' + folder);
}

bool have_the_same_program(const Point& a, const Point& b) {
  if (a.program != b.program) return false;
  if (a.program.empty()) return true;
  if (!a.has_steps || !b.has_steps) return a.has_steps == b.has_steps;
  // Most training scripts are called train.py or main.py.
  return a.tokens.has_value() == b.tokens.has_value() &&
         (may_be_short_for(a.script_folder, b.script_folder) ||
          may_be_short_for(b.script_folder, a.script_folder));
}

/// Whether two runs may be versions of one job. Of tables and imports, too little is known to deny
/// it.
bool are_related(const Point& a, const Point& b) {
  if (!a.data.empty() && !b.data.empty() && a.data != b.data) return false;
  if ((a.is_incomplete || b.is_incomplete) && !(a.has_steps && b.has_steps)) return false;
  return have_the_same_program(a, b) || (a.samples && a.samples == b.samples);
}

bool comparable(const std::vector<Series>& all) {
  if (all.size() < 2) return false;
  for (const Series& series : all)
    if (!may_be_versions(all.front().points.front(), series.points.front())) return false;
  const auto single = [](const Series& series) { return series.points.size() == 1; };
  // If only one of two runs has an energy, that is the result: times do not say which is cheaper.
  if (all.size() == 2 && std::ranges::all_of(all, single))
    return all[0].points[0].energy_kwh.has_value() == all[1].points[0].energy_kwh.has_value();
  const auto meant = [](const Point& point) { return point.samples || !point.preliminary(); };
  return std::ranges::all_of(all, [&](const Series& series) {
    return share_a_configuration(all.front(), series) &&
           (all.size() == 2 || std::ranges::all_of(series.points, meant));
  });
}

/// Runs of one name and configuration, whatever their own.
std::vector<Point> nameless(const Series& series) {
  std::vector<Point> points = series.points;
  for (Point& point : points) point.series = point.variant = point.hardware = "";
  return points;
}

/// The largest of a side, in per cent.
double bias_of(const Series& series) {
  double bias = 0;
  for (const Point& point : series.points) bias = std::max(bias, 100 * point.bias.value_or(0));
  return bias;
}

/// Devices by the name that people use for them, where something is an hour of them or for each.
void call_devices(std::string& text, const std::string& device) {
  constexpr std::string_view general = "device";
  const auto is_meant = [&](std::size_t at) {
    return text.compare(at, general.size() + 5, "device hour") == 0 ||
           (at >= 4 && text.compare(at - 4, 4, "per ") == 0);
  };
  for (std::size_t at = text.find(general); at != std::string::npos; at = text.find(general, at)) {
    if (is_meant(at)) text.replace(at, general.size(), device);
    ++at;
  }
}

/// Where rows have one name, their number of devices tells them apart: a phone must show it.
void put_devices_first(Table& table) {
  const auto name = [](const std::vector<Cell>& row) { return row[0].text; };
  const auto devices = std::ranges::find(table.columns, "devices", &Column::csv);
  if (devices == table.columns.end() ||
      std::ranges::adjacent_find(table.rows, {}, name) == table.rows.end())
    return;
  const auto at = devices - table.columns.begin();
  std::rotate(table.columns.begin() + 1, devices, devices + 1);
  for (auto& row : table.rows) std::rotate(row.begin() + 1, row.begin() + at, row.begin() + at + 1);
}

void make_readable(Table& table, const std::string& device) {
  for (Column& column : table.columns)
    if (column.heading == "devices") column.heading = device + "s";
  if (table.id == "runs" || table.id == "target" || table.id.starts_with("scaling-") ||
      table.id.starts_with("figures-") || table.id.starts_with("ranking-"))
    mark_vague_intervals(table);
  tidy(table);
  if (table.id == "runs") put_devices_first(table);
  if (table.id.starts_with("uses")) leave_out_zeros(table);
  if (table.id == "runs" || table.id == "predictions") stand_up(table);
  call_devices(table.title, device);
  for (Column& column : table.columns) call_devices(column.heading, device);
  for (std::string& note : table.notes) call_devices(note, device);
}

void make_readable(Figure& figure, const std::string& device) {
  for (std::string* text : {&figure.title, &figure.x, &figure.y, &figure.note})
    call_devices(*text, device);
  if (figure.x == "devices") figure.x = device + "s";
}

void make_readable(Paragraph& paragraph, const std::string& device) {
  call_devices(paragraph.text, device);
}

/// Gives each series one colour in all figures, by whichever name they call it. The configurations
/// of a single series get one each.
void assign_colours(const Request& request, Page& page) {
  std::map<std::string, std::size_t> colours;
  for (const Point& point : request.points) colours.emplace(point.series, colours.size());
  const bool single = colours.size() == 1;
  std::size_t used = single ? 0 : colours.size();
  for (const auto& [name, series, point] : named_points(request))
    colours.emplace(name, single ? used++ : colours[point.series]);
  for (Section& section : page.sections)
    for (auto& part : section.parts) {
      auto* figure = std::get_if<Figure>(&part);
      const auto known = [&](const Curve& curve) {
        return !curve.colour && colours.contains(curve.name);
      };
      if (!figure || std::ranges::none_of(figure->curves, known)) continue;
      std::map<std::string, std::size_t> others;
      for (Curve& curve : figure->curves)
        curve.colour = known(curve)
                           ? colours[curve.name]
                           : others.emplace(curve.name, used + others.size()).first->second;
    }
}

Page page_of(const Request& request) {
  Page page{.title = request.relation.scaled ? "Time and energy of parallel training"
                                             : "Time and energy of these runs"};
  if (request.points.size() == 1)
    page.title = "Time and energy of " + request.points.front().series;
  if (request.simulated.empty())
    for (const auto add : sections) add(request, page);
  else
    fill_simulated_page(request, page);
  return page;
}

}  // namespace

bool may_be_versions(const Point& a, const Point& b) {
  return !a.target.is_set() && !b.target.is_set() && are_related(a, b) && !of_different_parts(a, b);
}

Relation relation_of(const std::vector<Point>& points) {
  std::size_t scaled = 0;
  for (const Series& series : series_of(points))
    if (series.points.size() > 1) scaled += series.points.size();
  return {.comparable = comparable(series_of(distinct(points))),
          .scaled = 2 * scaled > points.size()};
}

std::vector<std::string> short_names(const std::vector<Series>& all) {
  constexpr std::string_view method = "method ";
  std::string shared = all.empty() ? "" : all.front().name;
  for (const Series& series : all) {
    const auto apart = std::ranges::mismatch(shared, series.name).in1;
    shared.erase(apart, shared.end());
  }
  const std::size_t comma = shared.rfind(", ");
  const std::size_t begin = all.size() < 2 || comma == std::string::npos ? 0 : comma + 2;
  std::vector<std::string> names;
  for (const Series& series : all) {
    std::string name = series.name.substr(begin);
    if (begin > 0 && name.starts_with(method)) name.erase(0, method.size());
    names.push_back(std::move(name));
  }
  return names;
}

Comparison compared(const Series& first, const Series& second, std::string_view quantity) {
  const bool single = first.points.size() == 1 && second.points.size() == 1;
  Comparison found = single ? compared(first.points[0], second.points[0], quantity)
                            : compared(nameless(first), nameless(second), quantity);
  const bool energy = quantity.find("joules") != std::string_view::npos;
  if (energy && found.change_percent && found.half_width && !first.points.empty() &&
      !second.points.empty() && first.points[0].hardware != second.points[0].hardware) {
    // In per cent of the first, as the change is.
    const double change = *found.change_percent;
    const double bias = std::hypot(bias_of(first), (1 + change / 100) * bias_of(second));
    found.half_width = std::hypot(*found.half_width, bias);
    found.low = change - std::hypot(change - found.low, bias);
    found.high = change + std::hypot(found.high - change, bias);
  }
  return found;
}

std::string name_of_device(const std::vector<Point>& points) {
  std::set<std::string_view> kinds;
  for (const Point& point : points)
    if (point.devices < 1)
      continue;
    else if (point.on_processors)
      kinds.insert("rank");
    else if (point.gpus || !point.hardware.empty())
      kinds.insert("GPU");
  return kinds.size() == 1 ? std::string(*kinds.begin()) : "device";
}

Pages study_pages(Request request) {
  for (Point& point : request.points)
    if (!point.devices_per_node) {
      point.devices_per_node = request.assumed.devices_per_node;
      request.nodes_assumed = true;
    }
  request.relation = relation_of(request.points);
  request.device = name_of_device(request.points);
  request.versions = versions_of(request);
  Pages pages;
  pages.kept = page_of(request);
  request.units = fitting_units(request.points);
  pages.shown = page_of(request);
  assign_colours(request, pages.shown);
  for (Section& section : pages.shown.sections)
    for (auto& part : section.parts)
      std::visit([&](auto& one) { make_readable(one, request.device); }, part);
  return pages;
}

}  // namespace parajoule::report

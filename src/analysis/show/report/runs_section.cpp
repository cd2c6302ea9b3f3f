// All runs in one table, a row a configuration: what each took, and what came of it. Where methods
// are compared, a row a method.

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "analysis/show/report/study_page.h"

namespace parajoule::report {
namespace {

constexpr std::size_t before_configuration = 2;  // energy and time: what a phone has room for

struct Shown {
  Column column;
  PointNumber of;
};

/// Beside measured ones, with which it is never compared.
std::optional<Derived> modelled_energy(const Point& point) {
  if (!point.modelled_kwh) return {};
  return Derived{point.modelled_kwh->mean, point.modelled_kwh->mean * 0.005};
}

/// Where other devices are in the run's energy too.
std::optional<Derived> energy_of_gpus(const Point& point) {
  const auto gpus = point.kinds.find("gpu");
  if (gpus == point.kinds.end() || point.kinds.size() < 2) return {};
  return Derived{gpus->second, gpus->second * 0.0005};
}

/// Of points of series in which the number of devices varies: samples a second and device, against
/// the fewest devices.
PointNumber efficiency_in(const std::vector<Point>& points) {
  std::map<std::string, Point> first;  // of the series in which it varies
  for (const Series& series : series_of(points))
    if (series.points.front().devices != series.points.back().devices)
      first.emplace(series.name, series.points.front());
  return [first = std::move(first)](const Point& point) -> std::optional<Derived> {
    const auto own = first.find(point.series);
    return own == first.end() ? std::nullopt : speed_up(own->second, point, 1);
  };
}

std::vector<Shown> numbers_of(const Request& request) {
  const Unit &energy = request.units.energy, &power = request.units.power,
             &time = request.units.time;
  const auto plain = [](std::optional<double> Point::* value, double factor, double half_unit) {
    return [value, factor, half_unit](const Point& point) -> std::optional<Derived> {
      if (!(point.*value)) return {};
      return Derived{*(point.*value) * factor, half_unit};
    };
  };
  constexpr double giga = 1e9;
  const std::string error = name_of_error(request.points);
  return {
      {{"energy, " + energy.name, "energy_kwh", true},
       [&energy](const Point& point) { return in(energy, energy_kwh(point)); }},
      {{"time, " + time.name, "wall_minutes", true},
       [&time](const Point& point) { return in(time, wall_minutes(point)); }},
      {{request.device == "rank" ? power.name + " per rank"
                                 : fmt::format("{}h per {} hour", power.name, request.device),
        "kwh_per_device_hour", true},
       [&power](const Point& point) { return in(power, energy_per_device_hour(point)); }},
      {{error, "error", true},
       [error](const Point& point) {  // never two metrics in one column
         const bool same = point.error_name.empty() || point.error_name == error;
         return same ? final_error(point) : std::nullopt;
       }},
      {{"sent, GB", "sent_gigabytes"}, plain(&Point::sent_bytes, 1 / giga, 0)},
      {{"waiting for other ranks, %", "waiting_percent"}, plain(&Point::waiting, 100, 0.05)},
      {{.heading = request.device + " hours", .csv = "device_hours", .spread = true, .aside = true},
       device_hours},
      {{"efficiency", "efficiency", true}, efficiency_in(request.points)},
      {{"Wh per 1000 samples, whole run", "wh_per_1000_samples", true}, wh_per_1000_samples},
      {{.heading = "GPUs alone, " + energy.name,
        .csv = "gpu_kwh",
        .aside = request.relation.scaled},
       [&energy](const Point& point) { return in(energy, energy_of_gpus(point)); }},
      {{"modelled, not measured, " + energy.name, "modelled_kwh"},
       [&energy](const Point& point) { return in(energy, modelled_energy(point)); }}};
}

/// What its energy covers.
std::string coverage_of(const Point& point) {
  if (!point.energy_kwh) return "";
  std::string parts(metered_parts(point));
  if (point.partial.empty()) return parts;
  return parts + (parts.empty() ? "" : ", ") + "part of the time";
}

/// Whether the energies of a column cover different things.
bool is_mixed(const std::vector<Point>& points) {
  std::set<std::string> kinds;
  for (const Point& point : points) kinds.insert(coverage_of(point));
  kinds.erase("");
  return kinds.size() > 1;
}

/// How each series was laid out, and what its efficiency refers to.
void explain_series(const Request& request, const std::vector<Series>& all, Table& table) {
  const std::vector<std::string> names = short_names(all);
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (all[i].points.size() < 2) continue;
    const auto elsewhere =
        std::ranges::count(request.points, all[i].name, &Point::series) - std::ssize(all[i].points);
    table.notes.push_back(fmt::format(
        "{}: {}{}.", names[i], regime_of(all[i].points),
        elsewhere > 0 ? fmt::format("; {} of its configurations {} listed under another series",
                                    elsewhere, elsewhere == 1 ? "is" : "are")
                      : ""));
  }
  const auto efficiency = efficiency_in(request.points);
  if (std::ranges::any_of(request.points,
                          [&](const Point& point) { return efficiency(point).has_value(); }))
    table.notes.push_back(fmt::format(
        "Efficiency is the speed per {0}, relative to the series' run on the fewest {0}s.",
        request.device));
}

/// What tells a configuration from the others of its series, after a comma.
std::string name_within(const Series& series, const Point& point) {
  if (series.points.size() == 1) return "";
  const auto differs = [&](std::optional<double> Point::* number) {
    return point.*number && std::ranges::any_of(series.points, [&](const Point& other) {
             return other.devices == point.devices && other.local_batch == point.local_batch &&
                    other.*number != point.*number;
           });
  };
  std::string name = ", " + name_of(point);
  if (differs(&Point::data_set)) name += fmt::format(", {:.0f} samples", *point.data_set);
  if (differs(&Point::epochs)) name += fmt::format(", epochs {}", *point.epochs);
  return name;
}

/// A server's power belongs to no training rank, so the power of whole runs is shown.
void add_server_columns(const Request& request, const std::vector<Series>& all, Table& table) {
  if (std::ranges::none_of(request.points, &Point::servers)) return;
  std::ranges::find(table.columns, "kwh_per_device_hour", &Column::csv)->aside = true;
  table.columns.push_back({"servers", "servers"});
  table.columns.push_back({"power of the whole run, " + request.units.power.name, "whole_run_kw"});
  auto row = table.rows.begin();
  bool unknown = false;
  for (const Series& series : all)
    for (const Point& point : series.points) {
      std::optional<Derived> power;
      if (point.energy_kwh && point.wall_hours())
        power = Derived{point.energy_kwh->mean / *point.wall_hours(), 0};
      row->push_back({std::to_string(point.servers)});
      (row++)->push_back(cell_of(in(request.units.power, power)));
      unknown |= point.servers > 0 && !point.sent_bytes;
    }
  table.notes.push_back(fmt::format(
      "Energy, power and traffic include the servers, which are not counted as {}s.{}",
      request.device,
      unknown ? " Traffic is left out where a record lacks what its servers sent." : ""));
}

void add_memory_columns(const Request& request, const std::vector<Series>& all, Table& table) {
  const auto has_peak = [](const Point& point) { return point.peak_bytes.has_value(); };
  if (std::ranges::none_of(request.points, has_peak)) return;
  table.columns.push_back({"samples/s, whole run", "samples_per_second"});
  const bool gpus = std::ranges::any_of(
      request.points, [&](const Point& point) { return point.gpus && has_peak(point); });
  table.columns.push_back({gpus ? "peak host memory of a rank, MB" : "peak memory of a rank, MB",
                           "peak_memory_megabytes"});
  auto row = table.rows.begin();
  for (const Series& series : all)
    for (const Point& point : series.points) {
      const double seconds = 3600 * point.wall_hours().value_or(0);
      row->push_back(point.samples && seconds > 0 ? cell_of(*point.samples / seconds) : Cell{"-"});
      (row++)->push_back(point.peak_bytes ? cell_of(*point.peak_bytes / 1e6, 0.5) : Cell{"-"});
    }
}

void add_token_columns(const Request& request, const std::vector<Series>& all, Table& table) {
  if (std::ranges::none_of(request.points, [](const Point& point) { return bool(point.tokens); }))
    return;
  std::ranges::find(table.columns, "wh_per_1000_samples", &Column::csv)->aside = true;
  table.columns.push_back({"tokens", "tokens"});
  table.columns.push_back({"perplexity", "perplexity", true});
  table.columns.push_back({"J per token, whole run", "joules_per_token", true});
  auto row = table.rows.begin();
  for (const Series& series : all)
    for (const Point& point : series.points) {
      row->push_back({point.tokens ? fmt::format("{:.0f}", *point.tokens) : "-"});
      row->push_back(cell_of(perplexity(point)));
      (row++)->push_back(cell_of(joules_per_token(point)));
    }
  table.notes.emplace_back(
      "Tokens are those of training, but the energy includes start-up and evaluation.");
}

Table conversions_table(const Request& request) {
  Table table{
      .id = "conversions",
      .title = "Cost and CO2 of a run",
      .columns = {{"run", "run"}, {"energy", "label"}, {"cost", "cost"}, {"CO2, g", "co2_grams"}},
      .notes = {"They follow from the --price, --carbon and --pue of each run."},
      .aside = !request.versions.empty()};
  for (const NamedPoint& named : named_points(request)) {
    const Repeats runs = repeats_of(named.point, request);
    for (const energy::Label label : run::labels) {
      const auto cost = mean_amount(runs, "cost", label),
                 carbon = mean_amount(runs, "carbon", label);
      if (cost || carbon)
        table.rows.push_back({{named.name},
                              {std::string(energy::name_of(label))},
                              cost ? cell_of(cost->value) : Cell{"-"},
                              carbon ? cell_of(carbon->value) : Cell{"-"}});
    }
  }
  return table;
}

Table attempts_table(const Request& request) {
  const Units& units = request.units;
  Table table{.id = "attempts",
              .title = "Attempts",
              .columns = {{"run", "run"},
                          {"state", "state"},
                          {"energy, " + units.energy.name, "energy_kwh"},
                          {"label", "label"},
                          {"time, " + units.time.name, "wall_minutes"},
                          {"ranks", "ranks"},
                          {"steps", "steps"},
                          {"lost steps", "lost_steps"}}};
  const auto count = [](auto number) { return cell_of(std::optional(double(number))); };
  for (const RunDigest& run : request.digests) {
    if (!run.detail || !run.detail->is_command() || run.detail->job.attempts.size() < 2) continue;
    for (const run::Attempt& attempt : run.detail->job.attempts)
      table.rows.push_back(
          {{attempt.run_id},
           {std::string(store::word_for(attempt.standing))},
           cell_of(in(units.energy, base::kilowatt_hours({run.joules(attempt.cost)}))),
           {std::string(run.label ? energy::name_of(*run.label) : "-")},
           cell_of(in(units.time, attempt.cost.time.count() / 60)),
           count(std::size_t(attempt.ranks)),
           count(attempt.steps),
           count(attempt.has_died() ? attempt.unsaved_steps : 0)});
  }
  return table;
}

Table incomplete_table(const Request& request) {
  const Units& units = request.units;
  Table table{.id = "incomplete",
              .title = "Jobs that are unfinished or were resumed",
              .columns = {{"run", "run"},
                          {"state", "state"},
                          {"energy, " + units.energy.name, "energy_kwh"},
                          {"label", "label"},
                          {"time, " + units.time.name, "wall_minutes"},
                          {"steps", "steps"},
                          {"J per sample in the steps", "joules_per_sample_in_steps"}},
              .notes = {"They count in no mean with finished runs."},
              .aside = std::ranges::any_of(request.points, &Point::is_incomplete) &&
                       !request.versions.empty()};
  const auto known = [](double value) { return value > 0 ? cell_of(value) : Cell{"-"}; };
  for (const RunDigest& run : request.incomplete)
    table.rows.push_back({{run.run.text()},
                          {run.incomplete},
                          known(in(units.energy, base::kilowatt_hours({run.joules(run.total)}))),
                          {std::string(run.label ? energy::name_of(*run.label) : "-")},
                          known(in(units.time, run.total.time.count() / 60)),
                          cell_of(std::optional(run.steps)),
                          known(run.samples > 0 ? run.joules(run.in_steps) / run.samples : 0)});
  return table;
}

}  // namespace

std::vector<NamedPoint> named_points(const Request& request) {
  const std::vector<Series> all = series_of(distinct(request.points));
  const std::vector<std::string> names = short_names(all);
  std::vector<NamedPoint> named;
  for (std::size_t i = 0; i < all.size(); ++i)
    for (const Point& point : all[i].points)
      named.push_back({names[i] + name_within(all[i], point), names[i], point});
  return named;
}

std::map<std::string, std::string> names_by_run(const Request& request,
                                                std::string NamedPoint::* name) {
  std::map<std::string, std::string> found;
  for (const NamedPoint& named : named_points(request))
    for (const std::string& id : named.point.ids) found[id] = named.*name;
  return found;
}

std::string name_in(const std::map<std::string, std::string>& names, const RunName& run) {
  const auto found = names.find(run.id);
  return found == names.end() ? run.text() : found->second;
}

void add_runs(const Request& request, Page& page) {
  const auto once = distinct(request.points);
  const std::vector<Series> all = series_of(once);
  const std::vector<std::string> names = short_names(all);
  const std::vector<Shown> numbers = numbers_of(request);
  Table table{.id = "runs",
              .title = once.size() == 1 ? "The run" : "All runs",
              .columns = {{"run", "run"}}};
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    if (i == before_configuration)
      for (const Column& column : configuration_columns()) table.columns.push_back(column);
    table.columns.push_back(numbers[i].column);
  }
  table.columns.push_back({.heading = "energy of", .csv = "energy_of", .aside = !is_mixed(once)});
  for (std::size_t i = 0; i < all.size(); ++i)
    for (const Point& point : all[i].points) {
      std::vector<Cell> cells = {
          {.text = names[i], .link = request.versions.size() != 1 ? anchor_of(point) : ""}};
      for (std::size_t k = 0; k < numbers.size(); ++k) {
        if (k == before_configuration)
          for (Cell& cell : configuration_cells(point)) {
            cell.link.clear();  // the name has it
            cells.push_back(std::move(cell));
          }
        cells.push_back(cell_of(numbers[k].of(point)));
      }
      cells.push_back(word_cell(coverage_of(point)));
      table.rows.push_back(std::move(cells));
    }
  const bool repeated =
      std::ranges::any_of(once, [](const Point& point) { return !point.preliminary(); });
  if (repeated) table.notes = {"± is half of the 95 % interval of the mean over the repeats."};
  add_server_columns(request, all, table);
  add_memory_columns(request, all, table);
  add_token_columns(request, all, table);
  if (std::ranges::any_of(once, [](const Point& point) { return point.target.is_set(); }))
    table.notes.emplace_back(
        "Runs that end at a target take different numbers of samples, so these totals are not for "
        "equal work.");
  if (request.relation.scaled) explain_series(request, all, table);
  Section section{.id = "runs", .title = "What did each run take?"};
  // Of commands that ran once, the top of the page has said it all.
  table.aside = !request.versions.empty() && !repeated && !once.front().program.empty();
  section.parts.emplace_back(std::move(table));
  for (Table more :
       {conversions_table(request), incomplete_table(request), attempts_table(request)})
    if (!more.rows.empty()) section.parts.emplace_back(std::move(more));
  page.sections.push_back(std::move(section));
}

void add_gpu_memory(const std::vector<Point>& points,
                    const std::map<std::string, double>& peak_bytes, Pages& pages) {
  if (peak_bytes.empty()) return;
  Table table{.id = "gpu-memory",
              .title = "Measured peak of GPU memory",
              .columns = {{"run", "run"}, {"peak GPU memory, MB", "peak_gpu_memory_megabytes"}},
              .notes = {"The peak counts tensors, and is the highest of all ranks and repeats."}};
  for (const NamedPoint& named : named_points({.points = points})) {
    double most = 0;
    for (const std::string& run : named.point.behind)
      if (peak_bytes.contains(run)) most = std::max(most, peak_bytes.at(run));
    if (most > 0) table.rows.push_back({Cell{named.name}, cell_of(most / 1e6, 0.05)});
  }
  if (table.rows.empty()) return;
  for (Page* page : {&pages.kept, &pages.shown})
    for (Section& section : page->sections)
      if (section.id == "runs") section.parts.emplace_back(table);
}

}  // namespace parajoule::report

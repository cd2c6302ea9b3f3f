// A stand-in's small trainings beside published runs of the model that it stands for.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"

namespace parajoule::report {
namespace {

/// A published configuration, and the simulated one with its devices and local batch size.
struct ScaledRun {
  const Point *published, *own;
  double minutes, kwh;  ///< simulated, for the published epochs and data set
};

std::optional<ScaledRun> scaled_to(const Point& published, const Point& own,
                                   const Request& request) {
  if (own.devices != published.devices || own.local_batch != published.local_batch ||
      own.ids.empty())
    return {};
  for (const Point* point : {&published, &own})
    if (!point->epochs || !point->data_set || !point->local_batch || !point->energy_kwh ||
        !point->wall_hours())
      return {};
  const auto run = std::ranges::find(request.simulated, own.ids.front(), &SimulatedRun::id);
  if (run == request.simulated.end() || run->simulation.stand_in.empty()) return {};
  const auto steps = [](const Point& point) {
    return *point.epochs * std::ceil(*point.data_set / (*point.local_batch * point.devices));
  };
  const auto scaled = [&](double whole, double starts) {
    return starts * *published.epochs / *own.epochs +
           (whole - starts) * steps(published) / steps(own);
  };
  return ScaledRun{
      &published, &own, 60 * scaled(*own.wall_hours(), base::hours(run->loader_starts.time)),
      scaled(own.energy_kwh->mean, base::kilowatt_hours(run->loader_starts.simulated))};
}

/// A published series is paired with the first of the series that have most of its configurations.
std::vector<ScaledRun> scaled_series(const Series& published, const std::vector<Series>& all,
                                     const Request& request) {
  std::vector<ScaledRun> most;
  for (const Series& series : all) {
    std::vector<ScaledRun> runs;
    for (const Point& theirs : published.points)
      for (const Point& own : series.points)
        if (const auto run = scaled_to(theirs, own, request)) runs.push_back(*run);
    if (runs.size() > most.size()) most = std::move(runs);
  }
  return most;
}

Table scaled_table(const std::vector<std::vector<ScaledRun>>& all, const std::string& error) {
  Table table{.id = "scaled_to_published",
              .title = "Simulated runs, scaled to the published epochs and data sets",
              .columns = {{"series", "series"},
                          {"devices", "devices"},
                          {"local batch", "local_batch_size"},
                          {"published data set", "dataset_samples"},
                          {"published, min", "published_minutes"},
                          {"simulated, min", "simulated_minutes"},
                          {"difference, %", "time_difference_percent"},
                          {"published, kWh", "published_kwh"},
                          {"simulated, kWh", "simulated_kwh"},
                          {"difference, %", "energy_difference_percent"},
                          {error, "stand_in_error"}}};
  const auto difference = [](double own, double theirs) {
    return Cell{fmt::format("{:+.1f}", 100 * (own / theirs - 1))};
  };
  for (const auto& series : all)
    for (const auto& [published, own, minutes, kwh] : series) {
      const double their_minutes = 60 * *published->wall_hours(),
                   their_kwh = published->energy_kwh->mean;
      table.rows.push_back({{own->series},
                            {fmt::to_string(own->devices)},
                            cell_of(own->local_batch),
                            cell_of(published->data_set),
                            cell_of(their_minutes),
                            cell_of(minutes),
                            difference(minutes, their_minutes),
                            cell_of(their_kwh),
                            cell_of(kwh),
                            difference(kwh, their_kwh),
                            cell_of(final_error(*own))});
    }
  return table;
}

using ScaledNumber = double (*)(const ScaledRun&);

Figure scaled_figure(Figure figure, const std::vector<std::vector<ScaledRun>>& all,
                     ScaledNumber own, ScaledNumber published) {
  const bool is_error = figure.id == "scaled-error";
  figure.log_x = true;
  figure.log_y = !is_error;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const std::string& name = all[i].front().own->series;
    Curve line{.name = name + (is_error ? ", stand-in" : ", simulated"),
               .marks = {},
               .line = true,
               .solid = true,
               .dots = true,
               .colour = i};
    Curve marks{.name = name + ", published", .marks = {}, .colour = i};
    for (const ScaledRun& run : all[i]) {
      line.marks.push_back({double(run.own->devices), own(run)});
      if (!std::isnan(published(run)))
        marks.marks.push_back({double(run.own->devices), published(run)});
    }
    figure.curves.push_back(std::move(line));
    if (!marks.marks.empty()) figure.curves.push_back(std::move(marks));
  }
  return figure;
}

double error_or_nan(const Point* point) { return point->error ? point->error->mean : NAN; }

}  // namespace

bool add_scaled_to_published(const Request& request, Section& section) {
  std::vector<Point> points;
  for (const Published& each : request.published)
    points.insert(points.end(), each.points.begin(), each.points.end());
  const std::vector<Series> published = series_of(points), own = series_of(request.points);
  std::vector<std::vector<ScaledRun>> all;
  for (const Series& series : published)
    if (auto runs = scaled_series(series, own, request); !runs.empty())
      all.push_back(std::move(runs));
  if (all.empty()) return false;
  section.say(
      "Each simulated run is scaled to the published run with the same devices and batch size: its "
      "waits for the loader to start by the number of epochs, and the rest by the number of steps. "
      "Errors cannot be scaled. They are those of the stand-in after its own, fewer steps.");
  const std::string error = name_of_error(request.points);
  section.parts.emplace_back(scaled_figure(
      {"scaled-error", "Final error of the stand-in", "devices", error}, all,
      [](const ScaledRun& run) { return error_or_nan(run.own); },
      [](const ScaledRun& run) { return error_or_nan(run.published); }));
  section.parts.emplace_back(scaled_figure(
      {"scaled-time", "Time for the published work", "devices", "time, min"}, all,
      [](const ScaledRun& run) { return run.minutes; },
      [](const ScaledRun& run) { return 60 * *run.published->wall_hours(); }));
  section.parts.emplace_back(scaled_figure(
      {"scaled-energy", "Energy for the published work", "devices", "energy, kWh"}, all,
      [](const ScaledRun& run) { return run.kwh; },
      [](const ScaledRun& run) { return run.published->energy_kwh->mean; }));
  section.parts.emplace_back(scaled_table(all, "stand-in's " + error));
  return true;
}

}  // namespace parajoule::report

// Power over time, on an equal footing: sensors that average over different times are compared over
// the same one.

#include <algorithm>
#include <cmath>
#include <span>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "analysis/statistics/decimal.h"

namespace parajoule::report {
namespace {

using base::Seconds;

constexpr std::size_t most_curves = 6;     // that a figure keeps apart
constexpr std::size_t most_profiles = 3;   // that are shown device by device
constexpr double most_windows = 300;       // of the longest run: what a figure has room for
constexpr std::size_t reading_column = 2;  // of the table, what one number of the sensor is
constexpr std::size_t fewest_windows = 8;  // windows that say something of fluctuations

std::string seconds_text(Seconds time) { return fmt::format("{:.3g} s", time.count()); }

/// What one number of the sensor is.
std::string reading_text(const Profiled& run) {
  if (run.counted) return fmt::format("counter every {}", seconds_text(run.spacing));
  if (run.window >= run.spacing) return fmt::format("mean over {}", seconds_text(run.window));
  return fmt::format("moment every {}", seconds_text(run.spacing));
}

/// Without the windows in which nobody measured.
std::vector<double> known_of(std::vector<double> watts) {
  std::erase_if(watts, [](double value) { return std::isnan(value); });
  return watts;
}

/// The longest part without such a window.
std::span<const double> unbroken(const std::vector<double>& watts) {
  std::span<const double> longest;
  std::size_t begin = 0;
  for (std::size_t i = 0; i <= watts.size(); ++i) {
    if (i < watts.size() && !std::isnan(watts[i])) continue;
    if (i - begin > longest.size()) longest = std::span(watts).subspan(begin, i - begin);
    begin = i + 1;
  }
  return longest;
}

std::string deviation_text(const std::vector<double>& watts) {
  const auto sample = sample_of(watts);
  if (!sample || !sample->deviation || sample->mean <= 0) return "-";
  return fmt::format("{:.1f}", 100 * *sample->deviation / sample->mean);
}

std::vector<Cell> row_of(const Profiled& run, const std::vector<double>& watts,
                         const std::optional<Spectrum>& fluctuations) {
  std::vector<double> ordered = watts;
  std::ranges::sort(ordered);
  const double mean = sample_of(watts)->mean, open = mean / 2000;
  const double middle = quantile(ordered, 0.5);
  return {{run.run.name},
          word_cell(run.hardware),
          {reading_text(run)},
          {deviation_text(known_of(watts_over(run, std::max(run.spacing, run.window))))},
          {deviation_text(watts)},
          {supported(mean, open)},
          {supported(quantile(ordered, 0.05), open)},
          {supported(middle, open)},
          {supported(quantile(ordered, 0.95), open)},
          {std::to_string(dips(watts, middle / 2))},
          {fluctuations ? fmt::format("{:.3g}", fluctuations->strongest_period) : "-"}};
}

Table table_of(Seconds window, const std::string& watts) {
  return {
      .id = "profiles",
      .title = fmt::format("How much does power fluctuate? Means over {}", seconds_text(window)),
      .columns = {{"run", "run"},
                  {"hardware", "hardware"},
                  {"sensor reading", "reading"},
                  {"standard deviation as read, %", "deviation_as_read_percent"},
                  {"over the same window, %", "deviation_percent"},
                  {"mean, W", "mean_watts"},
                  {"5th percentile", "quantile_05_watts"},
                  {"median", "median_watts"},
                  {"95th percentile", "quantile_95_watts"},
                  {"dips below half the median", "dips"},
                  {"strongest period, s", "strongest_period_seconds"}},
      .notes = {watts +
                ". To compare runs, use the column `over the same window`: as "
                "read, a sensor of instantaneous power fluctuates more than one that averages, "
                "whatever the device does."}};
}

Curve over_time(const std::string& name, const Profiled& run, Seconds window) {
  Curve curve{.name = name, .marks = {}, .line = true, .solid = true};
  const auto watts = watts_over(run, window);
  for (std::size_t i = 0; i < watts.size(); ++i)
    curve.marks.push_back({(double(i) + 0.5) * window.count(), watts[i]});
  return curve;
}

Curve distribution_of(const std::string& name, std::vector<double> watts) {
  Curve curve{.name = name, .marks = {}, .line = true, .solid = true};
  std::ranges::sort(watts);
  for (int part = 0; part <= 100; ++part)
    curve.marks.push_back({quantile(watts, part / 100.0), double(part)});
  return curve;
}

Curve spectrum_of(const std::string& name, const Spectrum& found) {
  Curve curve{.name = name, .marks = {}, .line = true, .solid = true};
  for (std::size_t i = 0; i < found.hertz.size(); ++i)
    curve.marks.push_back({found.hertz[i], found.density[i]});
  return curve;
}

/// Whether all devices draw nearly the same, and are measured at the same times.
bool are_alike(const std::vector<Curve>& curves) {
  constexpr double near = 0.05;
  return std::ranges::all_of(curves, [&](const Curve& curve) {
    return std::ranges::equal(curve.marks, curves.front().marks, [&](Mark a, Mark b) {
      return std::isnan(a.y) ? std::isnan(b.y) : std::fabs(a.y - b.y) <= near * std::fabs(b.y);
    });
  });
}

Figure devices_of(const Profiled& run, std::size_t number, Seconds window) {
  Figure figure{.id = fmt::format("profile-{}", number + 1),
                .title = fmt::format("{}: device by device", run.run.name),
                .x = "seconds since the start",
                .y = "W",
                .stretches = run.stretches};
  for (const Profiled::Device& device : run.each) {
    Profiled alone = run;
    alone.energy = device.energy;
    alone.count_as_one_device();
    figure.curves.push_back(over_time(device.name, alone, window));
  }
  figure.aside = figure.stretches.empty() && are_alike(figure.curves);
  if (!figure.stretches.empty()) figure.note = "Shaded: phases other than training.";
  return figure;
}

struct Figures {
  std::string watts;
  Figure time{.id = "power-profiles",
              .title = "Power over time",
              .x = "seconds since the start",
              .y = watts};
  Figure distribution{.id = "distribution",
                      .title = "Cumulative distribution of power",
                      .x = watts,
                      .y = "% of the time"};
  Figure spectrum{.id = "spectrum",
                  .title = "How fast does power fluctuate?",
                  .x = "Hz",
                  .y = "W/√Hz",
                  .log_x = true,
                  .log_y = true};
};

}  // namespace

void add_profiles(const Request& request, Page& page) {
  if (request.profiles.empty()) return;
  Section section{.id = "power-over-time", .title = "How does power change over time?"};
  // A run too short for its own sensor would take the others with it.
  std::vector<Profiled> profiles;
  for (const Profiled& run : request.profiles)
    if (run.end - run.begin >= double(fewest_windows) * least_window(run)) profiles.push_back(run);
  const auto names = names_by_run(request);
  Seconds window(0), longest(0);
  // A server's power belongs to no training rank.
  const bool whole = std::ranges::any_of(request.points, &Point::servers);
  for (Profiled& run : profiles) {
    if (whole) run.count_as_one_device();
    run.run.name = name_in(names, run.run);
    window = std::max(window, least_window(run));
    longest = std::max(longest, run.end - run.begin);
  }
  const Seconds drawn = std::max(window, longest / most_windows);
  Figures figures{whole ? "W of the whole run" : "W per device"};
  Table table = table_of(window, figures.watts);
  for (const Profiled& run : profiles) {
    const auto all = watts_over(run, window), watts = known_of(all);
    if (watts.size() < fewest_windows) continue;
    const auto fluctuations = spectrum(unbroken(all), window);
    table.rows.push_back(row_of(run, watts, fluctuations));
    if (figures.time.curves.size() == most_curves) continue;
    figures.time.curves.push_back(over_time(run.run.name, run, drawn));
    figures.distribution.curves.push_back(distribution_of(run.run.name, watts));
    if (fluctuations) figures.spectrum.curves.push_back(spectrum_of(run.run.name, *fluctuations));
  }
  if (table.rows.empty()) return page.sections.push_back(std::move(section));
  const std::size_t brief = request.profiles.size() - table.rows.size();
  section.say(fmt::format(
      "Power of {} in the first run of each configuration. All values are means over {}, the "
      "shortest time for which each of these sensors gives a mean.{}",
      profiles.front().of, seconds_text(window),
      brief == 0 ? ""
                 : fmt::format(" {} of {} runs have too few readings for that.", brief,
                               request.profiles.size())));
  // Of sensors and devices, not of what these runs took: for those who look for it.
  figures.distribution.aside = figures.spectrum.aside = true;
  table.aside = std::ranges::all_of(table.rows, [&](const auto& row) {
    return row[reading_column].text == table.rows.front()[reading_column].text;
  });
  figures.time.note = fmt::format("Means over {}.", seconds_text(drawn));
  figures.distribution.note = "A steep curve means steady power.";
  figures.spectrum.note =
      "Welch's method. A peak means that power changes periodically, such as once per epoch.";
  section.parts.emplace_back(std::move(figures.time));
  section.parts.emplace_back(std::move(figures.distribution));
  section.parts.emplace_back(std::move(figures.spectrum));
  for (std::size_t i = 0; i < std::min(profiles.size(), most_profiles); ++i)
    if (!profiles[i].each.empty()) section.parts.emplace_back(devices_of(profiles[i], i, drawn));
  // The timelines show the power already, unless sensors of different kinds are to be compared.
  section.aside = table.aside && std::ranges::count(page.sections, "timeline", &Section::id) > 0;
  section.parts.emplace_back(std::move(table));
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <functional>
#include <iostream>
#include <string>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <unistd.h>

#include "analysis/show/report/page.h"
#include "analysis/show/report/write_page.h"
#include "apps/trainer/commands.h"
#include "apps/trainer/parts.h"
#include "base/text.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/numbers.h"
#include "runs/terminal/table.h"
#include "training/nn/backend.h"
#include "training/train/forecasting.h"

namespace parajoule::trainer {
namespace {

using nn::Skill;
using train::Forecasts;

/// Steps on an axis: in days, hours or months.
struct Axis {
  double a_step;
  std::string name;
};

Axis axis_of(const weather::Interval& interval, std::size_t steps) {
  if (interval.months > 0) return {double(interval.months), "months ahead"};
  const double hours = double(interval.span.count()) / 3600;
  if (hours * double(steps) > 72) return {hours / 24, "days ahead"};
  return {hours, "hours ahead"};
}

std::string with_unit(const weather::Variable& variable) {
  return variable.unit.empty() ? variable.name
                               : fmt::format("{}, {}", variable.name, variable.unit);
}

/// Of a variable, as part of the names of files and of what is drawn: those may hold little more
/// than letters and digits.
std::string id_of(const Forecasts& f, std::size_t variable) {
  std::string id = f.grid.variables[variable].name;
  const auto plain = [](unsigned char letter) { return letter < 0x80 && std::isalnum(letter); };
  if (std::ranges::all_of(id, plain)) return id;
  std::ranges::replace_if(id, std::not_fn(plain), '_');
  return fmt::format("{}_{}", id, variable + 1);  // others may have become the same
}

report::Curve curve(const Forecasts& f, std::string name, std::size_t variable,
                    double Skill::* number) {
  const Axis axis = axis_of(f.interval, f.skills.size());
  report::Curve curve{.name = std::move(name), .marks = {}};
  for (std::size_t step = 0; step < f.skills.size(); ++step)
    curve.marks.push_back(
        {.x = axis.a_step * double(step + 1), .y = f.skills[step][variable].*number});
  return curve;
}

report::Section maps_of(const Forecasts& f, const Forecasts::Shown& shown) {
  const std::string lead = f.interval.text(shown.step);
  report::Section section{
      .id = fmt::format("step-{}", shown.step),
      .title = fmt::format("{} ahead, for {:%Y-%m-%d %H:%M} UTC", lead, fmt::gmtime(shown.time))};
  const std::size_t cells = f.grid.mask.size() / f.grid.variables.size();
  for (std::size_t c = 0; c < f.grid.variables.size(); ++c) {
    const weather::Variable& variable = f.grid.variables[c];
    const auto plane = [&](const std::vector<float>& fields) {
      const auto begin = fields.begin() + std::ptrdiff_t(c * cells);
      return std::vector<float>(begin, begin + std::ptrdiff_t(cells));
    };
    section.parts.emplace_back(
        report::Figure{.id = fmt::format("map-{}-{}", id_of(f, c), shown.step),
                       .title = fmt::format("{}, {} ahead", variable.name, lead),
                       .x = {},
                       .y = {},
                       .maps = report::Maps{.unit = variable.unit,
                                            .latitudes = f.grid.latitudes,
                                            .longitudes = f.grid.longitudes,
                                            .truth = plane(shown.truth),
                                            .forecast = plane(shown.forecast)}});
  }
  return section;
}

report::Section curves_of(const Forecasts& f) {
  report::Section section{.id = "skill", .title = "Error by lead time"};
  const std::string x = axis_of(f.interval, f.skills.size()).name;
  report::Figure acc{
      .id = "acc", .title = "Anomaly correlation", .x = x, .y = "ACC, 1 is perfect", .curves = {}};
  for (std::size_t c = 0; c < f.grid.variables.size(); ++c) {
    const weather::Variable& variable = f.grid.variables[c];
    section.parts.emplace_back(
        report::Figure{.id = "rmse-" + id_of(f, c),
                       .title = "Error of " + variable.name,
                       .x = x,
                       .y = "RMSE of " + with_unit(variable),
                       .curves = {curve(f, "forecast", c, &Skill::rmse),
                                  curve(f, "persistence", c, &Skill::persistence_rmse),
                                  curve(f, "climatology", c, &Skill::climatology_rmse)}});
    acc.curves.push_back(curve(f, variable.name, c, &Skill::acc));
  }
  section.parts.emplace_back(std::move(acc));
  return section;
}

report::Table numbers_of(const Forecasts& f) {
  report::Table table{.id = "forecast",
                      .title = "All results by lead time and variable",
                      .columns = {{"ahead", "lead_time"},
                                  {"variable", "variable"},
                                  {"unit", "unit"},
                                  {"RMSE", "rmse"},
                                  {"RMSE of persistence", "persistence_rmse"},
                                  {"RMSE of climatology", "climatology_rmse"},
                                  {"ACC", "acc"},
                                  {"ACC of persistence", "persistence_acc"}}};
  for (std::size_t step = 0; step < f.skills.size(); ++step)
    for (std::size_t c = 0; c < f.grid.variables.size(); ++c) {
      const Skill& skill = f.skills[step][c];
      const weather::Variable& variable = f.grid.variables[c];
      table.rows.push_back({{f.interval.text(std::int64_t(step + 1))},
                            {variable.name},
                            {variable.unit},
                            {terminal::rounded(skill.rmse)},
                            {terminal::rounded(skill.persistence_rmse)},
                            {terminal::rounded(skill.climatology_rmse)},
                            {terminal::rounded(skill.acc)},
                            {terminal::rounded(skill.persistence_acc)}});
    }
  return table;
}

/// What can be said of a step, for or against the forecast.
void judge(const Forecasts& f, std::size_t step, report::Page& page) {
  std::string better, worse;
  for (std::size_t c = 0; c < f.grid.variables.size(); ++c) {
    const Skill& skill = f.skills[step][c];
    const double ratio = skill.rmse / std::min(skill.persistence_rmse, skill.climatology_rmse);
    std::string& list = ratio < 1 ? better : worse;
    list += fmt::format("{}{} ({:.3f})", list.empty() ? "" : ", ", f.grid.variables[c].name, ratio);
  }
  const std::string lead = f.interval.text(std::int64_t(step + 1));
  static constexpr const char* line =
      "{} ahead the forecast is {} (its RMSE divided by the lower of the two): {}.";
  if (!better.empty())
    page.supported.push_back(
        fmt::format(line, lead, "better than both persistence and climatology", better));
  if (!worse.empty())
    page.not_supported.push_back(
        fmt::format(line, lead, "not better than both persistence and climatology", worse));
}

/// RMSE of each variable by lead time, beside that of persistence.
terminal::Table skill_table(const Forecasts& f) {
  // So many lead times fit a terminal beside the first; equally far apart, they end with the last.
  constexpr std::size_t most = 5;
  const std::size_t last = f.skills.size();
  const std::size_t apart = std::max<std::size_t>(1, (last - 1 + most - 1) / most);
  std::vector<terminal::Table::Column> columns = {{.heading = "RMSE (of persistence)"}};
  std::vector<std::size_t> steps;
  for (std::size_t step = 1; step <= last; ++step) {
    if (step != 1 && (last - step) % apart != 0) continue;
    steps.push_back(step - 1);
    columns.push_back({.heading = f.interval.text(std::int64_t(steps.back() + 1)),
                       .align = terminal::Table::Align::right});
  }
  terminal::Table table(columns);
  for (std::size_t c = 0; c < f.grid.variables.size(); ++c) {
    std::vector<std::string> cells = {with_unit(f.grid.variables[c])};
    for (const std::size_t step : steps) {
      const Skill& skill = f.skills[step][c];
      cells.push_back(fmt::format("{} ({})", terminal::rounded(skill.rmse),
                                  terminal::rounded(skill.persistence_rmse)));
    }
    table.add(cells);
  }
  return table;
}

/// `weights`: what made them, for the title.
report::Page forecast_page(const Forecasts& f, const std::string& name) {
  report::Page page{.title = fmt::format("Forecasts of {}", name)};
  judge(f, 0, page);
  if (f.skills.size() > 1) judge(f, f.skills.size() - 1, page);
  for (const Forecasts::Shown& shown : f.shown) page.sections.push_back(maps_of(f, shown));
  page.sections.push_back(curves_of(f));
  page.sections.back().parts.emplace_back(numbers_of(f));
  page.sections.back().say(
      fmt::format("Means over {} forecasts, each started from a state of the {} period; grid cells "
                  "are weighted by the cosine of their latitude. Persistence is the state that a "
                  "forecast starts from, climatology the mean state of the training period.",
                  f.cases, f.period));
  return page;
}

}  // namespace

int forecast_run(const experiment::Request& request, const ForecastWords& words) {
  const experiment::Experiment experiment = read_experiment(request, vocabulary());
  report::make_page_folder(words.to);
  say_if_not_on_gpus(experiment);
  nn::use_threads(request.cores);
  nn::keep_memory();
  const auto find = [&] {
    const std::string from = words.from.empty() ? trained_run(request).string() : words.from;
    return found_weights(from, experiment.checkpoints);
  };
  const train::Forecasts forecasts = train::forecast(experiment, find, words.steps);
  std::cout << fmt::format("{} forecasts of {} in the {} period, with {}\n\n", forecasts.cases,
                           forecasts.interval.text(words.steps), forecasts.period,
                           forecasts.weights.string())
            << skill_table(forecasts).text(terminal::look_of(STDOUT_FILENO));
  const report::Page page = forecast_page(forecasts, experiment.name);
  const std::string left_out = report::write_page({.shown = page, .kept = page}, words.to);
  if (!left_out.empty()) std::cerr << fmt::format("parajoule: {}\n", base::one_line(left_out));
  std::cout << fmt::format("\nmaps and curves: {}\n",
                           (std::filesystem::path(words.to) / "index.html").string());
  return launch::done;
}

}  // namespace parajoule::trainer

// Which method needs the least energy on each simulated cluster?

#include <algorithm>
#include <cmath>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/show/report/plot.h"
#include "analysis/show/report/ranking.h"
#include "analysis/show/report/sections.h"
#include "analysis/show/report/target.h"
#include "analysis/show/report/words.h"
#include "analysis/statistics/difference.h"
#include "runs/terminal/energy_unit.h"

namespace parajoule::report {
namespace {

using Colours = std::map<std::string, std::size_t>;  // by method

std::string target_text(const ClusterRanking& cluster) {
  if (!cluster.target.is_set()) return "a target";
  return CostToTarget{cluster.target, cluster.error_name, ""}.text(cluster.target);
}

bool is_ranked(const RankedMethod& method) {
  const run::Simulation& simulation = method.first_run().simulation;
  return simulation.has_trained ? method.best().always_reached()
                                : simulation.prediction.fits_memory;
}

// The sentences.

std::string lead_over(const RankedMethod& best, const RankedMethod& next) {
  const Sample least = *best.best().to_target(&Evaluation::energy_kwh),
               more = *next.best().to_target(&Evaluation::energy_kwh);
  const auto found = statistics::difference(least, more);
  return fmt::format(" Next is {}, with {} more{}.", next.name,
                     percent_text(100 * (more.mean / least.mean - 1)),
                     found && found->distinguishable() ? "" : ", which may be chance");
}

std::string training_answer(const ClusterRanking& cluster) {
  const std::vector<RankedMethod>& methods = cluster.methods;
  const auto ranked = std::ranges::count_if(methods, is_ranked);
  if (!cluster.target.is_set())
    return fmt::format("On {}, no method finished in every run.", cluster.name);
  if (ranked == 0)
    return fmt::format("On {}, no method reached {} in every run.", cluster.name,
                       target_text(cluster));
  const RateRuns& best = methods[0].best();
  return fmt::format(
      "On {}, {}{} reached {} with {}{} in {} (simulated).{}", cluster.name,
      ranked == 1 && methods.size() > 1 ? "only " : "", methods[0].name, target_text(cluster),
      ranked > 1 ? "the least energy: " : "",
      energy_in_prose(terminal::KilowattHours{best.to_target(&Evaluation::energy_kwh)->mean}),
      terminal::time_in_prose(terminal::Hours(best.to_target(&Evaluation::wall_hours)->mean)),
      ranked > 1 ? lead_over(methods[0], methods[1]) : "");
}

std::string steps_answer(const ClusterRanking& cluster) {
  const RankedMethod& best = cluster.methods.front();
  if (!is_ranked(best)) return fmt::format("On {}, nothing fits into memory.", cluster.name);
  return fmt::format("On {}, {} takes {}{} J per sample, in steps of {} (simulated).", cluster.name,
                     best.name, cluster.methods.size() > 1 ? "the least energy: " : "",
                     to_digits(joules_per_sample(best.first_run()), 3),
                     terminal::step_time(best.first_run().simulation.prediction.step.time));
}

std::string cluster_answer(const ClusterRanking& cluster) {
  return cluster.has_trained ? training_answer(cluster) : steps_answer(cluster);
}

// The tables.

Cell sample_cell(const std::optional<Sample>& sample, double factor) {
  if (!sample) return {"-"};
  return fine_cell_of(
      in(Unit{"", factor}, Derived{sample->mean, sample->mean / 20000, half_width(*sample)}));
}

Cell unrounded_cell(double value) {
  return {std::isfinite(value) ? fmt::format("{:.8g}", value) : "-"};
}

std::string outcome_text(const RateRuns& rate) {
  const int runs = int(rate.runs.size()), reached = int(rate.reached.size());
  std::vector<std::string> parts;
  for (const auto& [count, what] : {std::pair(reached, "reached it"),
                                    {runs - reached - rate.diverged - rate.failed, "missed it"},
                                    {rate.diverged, "diverged"},
                                    {rate.failed, "failed"}})
    if (count > 0) parts.push_back(fmt::format("{} {}", count, what));
  return fmt::to_string(fmt::join(parts, ", "));
}

std::string other_rates_text(const RankedMethod& method) {
  std::vector<std::string> texts;
  for (const RateRuns& rate : std::span(method.rates).subspan(1)) {
    const char* failure = rate.diverged > 0 ? " diverged" : rate.failed > 0 ? " failed" : " missed";
    texts.push_back(rate.runs.front()->setting("learning_rate") +
                    (rate.always_reached() ? " reached it" : failure));
  }
  return fmt::to_string(fmt::join(texts, ", "));
}

/// The table has a row for each method, which begins with its name and its energy.
void add_places_and_bars(const ClusterRanking& cluster, Table& table) {
  table.columns.insert(table.columns.begin() + 2, {"place", "place"});
  table.columns.push_back({.heading = "cluster", .csv = "cluster", .aside = true});
  const auto ranked = std::size_t(std::ranges::count_if(cluster.methods, is_ranked));
  const auto most = ranked > 0 ? table.rows[ranked - 1][1].number : std::nullopt;
  for (std::size_t i = 0; i < table.rows.size(); ++i) {
    std::vector<Cell>& row = table.rows[i];
    if (row[1].number && most && most->value > 0)
      row[1].bar = Bar{i < ranked ? row[1].number->value / most->value : 0,
                       colour_of(run::Activity::update)};
    row.insert(row.begin() + 2, {i < ranked ? fmt::to_string(i + 1) : "-"});
    row.push_back({cluster.name});
  }
}

Table training_table(const ClusterRanking& cluster, const Units& units) {
  Table table{
      .id = "ranking",
      .title = "Simulated energy and time to " + target_text(cluster),
      .columns = {{"method", "method"},
                  {"energy, " + units.energy.name, "energy_kwh", true},
                  {"time, " + units.time.name, "wall_minutes", true},
                  {"runs", ""},
                  {"lowest " + (cluster.target.error ? cluster.error_name : "loss"), "lowest"},
                  {.heading = "ranks", .csv = "ranks", .once = true},
                  {.heading = "learning rate", .csv = "learning_rate", .once = true},
                  {"other rates", ""}},
      .notes = {"A run counts up to its first evaluation at or below the target. Only methods that "
                "reached it in every run have a place. Means are over the runs that reached it; ± "
                "is half of their 95 % interval. It does not cover the time between two "
                "evaluations. " +
                cluster.target_origin}};
  for (const char* name : {"runs", "reached", "diverged", "failed", "target_error", "target_loss"})
    table.columns.push_back({.heading = name, .csv = name, .aside = true});
  for (const RankedMethod& method : cluster.methods) {
    const RateRuns& rate = method.best();
    table.rows.push_back({{method.name},
                          sample_cell(rate.to_target(&Evaluation::energy_kwh), in(units.energy, 1)),
                          sample_cell(rate.to_target(&Evaluation::wall_hours), in(units.time, 60)),
                          {outcome_text(rate)},
                          rate.lowest.empty() ? Cell{"-"} : cell_of(sample_of(rate.lowest)->mean),
                          word_cell(method.first_run().setting("ranks")),
                          word_cell(method.first_run().setting("learning_rate")),
                          word_cell(other_rates_text(method))});
    for (const double number :
         {double(rate.runs.size()), double(rate.reached.size()), double(rate.diverged),
          double(rate.failed), cluster.target.error.value_or(NAN),
          cluster.target.loss.value_or(NAN)})
      table.rows.back().push_back(unrounded_cell(number));
  }
  if (std::ranges::any_of(cluster.methods, [](const auto& each) { return each.rates.size() > 1; }))
    table.notes.emplace_back(
        "Each method has its best learning rate. That is chosen by the same runs, so the energies "
        "are a little optimistic.");
  return table;
}

Table steps_table(const ClusterRanking& cluster) {
  Table table{.id = "steps",
              .title = "Simulated energy and time of the steps",
              .columns = {{"method", "method"},
                          {"J per sample", "joules_per_sample"},
                          {"step, ms", "step_milliseconds"},
                          {"samples/s", "samples_per_second"},
                          {.heading = "ranks", .csv = "ranks", .once = true},
                          {"all epochs, min", "wall_minutes"},
                          {"all epochs, kWh", "energy_kwh"},
                          {"memory of a device, GB", "device_memory_gigabytes"},
                          {"remark", "remark"}},
              .notes = {"Methods may need different numbers of samples for the same error. `train "
                        "--machine` shows how many."}};
  const auto known = [](double value) {
    return std::isfinite(value) && value > 0 ? cell_of(value) : Cell{"-"};
  };
  for (const RankedMethod& method : cluster.methods) {
    const SimulatedRun& run = method.first_run();
    const auto& [step, samples, whole_run, bounds, fits_memory] = run.simulation.prediction;
    const run::Cost whole = whole_run.value_or(run::Cost{});
    table.rows.push_back({{method.name},
                          known(joules_per_sample(run)),
                          known(1000 * step.time.count()),
                          known(samples / step.time.count()),
                          word_cell(run.setting("ranks")),
                          known(whole.time.count() / 60),
                          known(base::kilowatt_hours(whole.simulated)),
                          known(run.simulation.device_bytes.value_or(0) / 1e9),
                          {fits_memory ? "-" : "does not fit"}});
  }
  return table;
}

void add_evaluations(const std::string& method, const SimulatedRun& run, Table& table) {
  for (const Evaluation& evaluation : run.curve)
    table.rows.push_back(
        {{method},
         word_cell(run.setting("learning_rate")),
         word_cell(run.seed),
         {run.id},
         {run.has_diverged ? "diverged" : std::string(store::word_for(run.standing))},
         unrounded_cell(60 * evaluation.wall_hours),
         unrounded_cell(evaluation.energy_kwh),
         unrounded_cell(evaluation.error),
         unrounded_cell(evaluation.loss)});
}

Table evaluations_table(const ClusterRanking& cluster, const std::string& suffix) {
  Table table{.id = "evaluations" + suffix,
              .title = "Each evaluation on " + cluster.name,
              .columns = {},
              .aside = true};
  for (const char* name : {"method", "learning_rate", "seed", "run", "state", "wall_minutes",
                           "energy_kwh", "error", "loss"})
    table.columns.push_back({name, name});
  for (const RankedMethod& method : cluster.methods)
    for (const RateRuns& rate : method.rates)
      for (const SimulatedRun* run : rate.runs) add_evaluations(method.name, *run, table);
  return table;
}

// The figures.

Figure method_curves(const ClusterRanking& cluster, const CurveAxis& x, Colours& colours) {
  constexpr std::size_t most_named = 8, most_drawn = 100;
  Figure figure{.id = "learning-" + x.name,
                .title = fmt::format("Validation {} against simulated {}",
                                     cluster.target.error ? "error" : "loss", x.name),
                .x = x.name + ", " + x.unit,
                .y = cluster.target.error ? cluster.error_name : "loss",
                .log_x = true,
                .log_y = true,
                .note = "Each line is a method's first seed, at the learning rate in the table."};
  double begin = INFINITY, end = 0;
  for (std::size_t i = 0; i < std::min(cluster.methods.size(), most_drawn); ++i) {
    const RankedMethod& method = cluster.methods[i];
    Curve curve = learning_curve(method.first_run().curve, x, cluster.metric());
    if (curve.marks.empty()) continue;
    begin = std::fmin(begin, curve.marks.front().x);
    end = std::fmax(end, curve.marks.back().x);
    curve.is_faint = i >= most_named;
    curve.name = curve.is_faint ? "later rows of the table" : method.name;
    curve.colour = curve.is_faint ? 0 : colours.emplace(method.name, colours.size()).first->second;
    if (curve.is_faint) curve.dots = curve.marks.size() == 1;
    // Later curves are drawn over earlier ones.
    figure.curves.insert(curve.is_faint ? figure.curves.begin() : figure.curves.end(), curve);
  }
  if (const auto target = cluster.target.error ? cluster.target.error : cluster.target.loss;
      target && end > 0)
    figure.curves.push_back({.name = "target",
                             .marks = {{begin, *target}, {end, *target}},
                             .line = true,
                             .colour = black_curve});
  return figure;
}

Section cluster_section(const ClusterRanking& cluster, const std::string& suffix,
                        const Units& units, Colours& colours) {
  Section section{
      .id = "cluster" + suffix,
      .title = fmt::format(
          fmt::runtime(cluster.methods.size() > 1 ? "Which method needs the least energy on {}?"
                                                  : "What does the method need on {}?"),
          cluster.name)};
  section.say(cluster_answer(cluster));
  Table table = cluster.has_trained ? training_table(cluster, units) : steps_table(cluster);
  table.id += suffix;
  add_places_and_bars(cluster, table);
  section.parts.emplace_back(std::move(table));
  if (!cluster.has_trained) return section;
  for (const CurveAxis& x : curve_axes(units)) {
    Figure figure = method_curves(cluster, x, colours);
    figure.id += suffix;
    section.parts.insert(section.parts.end() - 1, std::move(figure));
  }
  section.parts.emplace_back(evaluations_table(cluster, suffix));
  return section;
}

}  // namespace

std::vector<std::string> ranking_answer(const Request& request) {
  constexpr std::size_t most = 3;
  const auto clusters = rank_methods(request.simulated, request.target);
  // The totals say more of a single training than a target that nobody has set.
  if (clusters.size() == 1 && request.versions.size() == 1 && !request.target.is_set() &&
      !request.points.front().target.is_set())
    return {};
  std::vector<std::string> said;
  for (std::size_t i = 0; i < std::min(clusters.size(), most); ++i)
    said.push_back(cluster_answer(clusters[i]));
  if (clusters.size() > most)
    said.push_back(fmt::format("The page has all {} clusters.", clusters.size()));
  return said;
}

void add_rankings(const Request& request, Page& page) {
  Colours colours;
  for (int number = 0;
       const ClusterRanking& cluster : rank_methods(request.simulated, request.target))
    page.sections.push_back(
        cluster_section(cluster, fmt::format("-{}", ++number), request.units, colours));
}

}  // namespace parajoule::report

#include "analysis/show/summary/attempts.h"

#include <algorithm>

#include <fmt/format.h>

#include "analysis/run/wording.h"
#include "analysis/show/summary/endings.h"
#include "analysis/show/summary/energy_text.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {

namespace {

using run::Attempt;

std::string job_work_text(const run::Job& job) {
  const std::int64_t steps = job.sum(&Attempt::steps);
  if (steps == 0) return {};
  std::set<int> ranks;
  for (const Attempt& attempt : job.attempts)
    if (attempt.steps > 0) ranks.insert(attempt.ranks);
  const base::Seconds time = job.sum(&Attempt::in_steps).time;
  const auto samples = double(job.known_sum(&Attempt::samples));
  return fmt::format("{} steps on {}{} rank{}, {}{} per step", steps,
                     ranks.size() > 1 ? fmt::format("{} to ", *ranks.begin()) : "", *ranks.rbegin(),
                     *ranks.rbegin() == 1 ? "" : "s",
                     samples > 0 && time.count() > 0
                         ? terminal::rounded(samples / time.count()) + " samples/s, "
                         : "",
                     terminal::step_time(time / double(steps)));
}

}  // namespace

std::string job_amount_text(const run::Job& job, run::Job::Factor factor, const char* unit) {
  const run::Cost cost = job.usage().cost();
  std::vector<std::string> texts;
  for (const energy::Label label : run::labels)
    if (const auto amount = job.amount(factor, label); amount && cost.energy(label).value > 0)
      texts.push_back(fmt::format(
          "{}{} {}",
          factor == &run::Conversions::price ? cost_text(*amount) : terminal::rounded(*amount),
          unit, energy::name_of(label)));
  return fmt::to_string(fmt::join(texts, ", "));
}

std::vector<NamedLine> attempt_lines(const run::Run& run) {
  const run::Job& job = run.job;
  if (job.attempts.size() < 2) return {};
  if (job.records.size() == 1)
    return {{"attempts", fmt::format("{}, all included here", job.attempts.size())}};
  return {{"whole job", fmt::format("{} attempts in {}; the other figures are this run's",
                                    job.attempts.size(), terminal::spoken(job.usage().wall))},
          {"  energy", totals_line(job.usage().totals, run::unit_of(run))},
          {"  cost", job_amount_text(job, &run::Conversions::price, "")},
          {"  CO2", job_amount_text(job, &run::Conversions::carbon, " g")},
          {"  training", job_work_text(job)}};
}

std::string attempts_table(const run::Run& run, terminal::Look look, std::size_t columns) {
  constexpr auto right = terminal::Table::Align::right;
  if (run.job.attempts.size() < 2) return {};
  const energy::Label label =
      run.job.usage().totals.measured ? energy::Label::measured : energy::Label::modelled;
  terminal::Table table({{"attempt"},
                         {"run"},
                         {"state"},
                         {"time", right},
                         {std::string(energy::name_of(label)), right},
                         {"ranks", right},
                         {"steps", right},
                         {"lost", right},
                         {"start-up", right}});
  constexpr std::size_t most_of_many_nodes = 4;
  const std::size_t count = run.job.attempts.size();
  const std::size_t left_out = run.sample ? count - std::min(count, most_of_many_nodes) : 0;
  for (std::size_t number = left_out;
       const Attempt& attempt : std::span(run.job.attempts).subspan(left_out))
    table.add({fmt::to_string(++number), attempt.run_id,
               std::string(store::word_for(attempt.standing)), terminal::clock(attempt.cost.time),
               run::unit_of(run).text(attempt.cost.energy(label)), fmt::to_string(attempt.ranks),
               fmt::to_string(attempt.steps),
               fmt::to_string(attempt.has_died() ? attempt.unsaved_steps : 0),
               terminal::clock(attempt.start_up.time)});
  return table.fitting(look, columns, 5) +
         (left_out > 0 ? "the earlier attempts are in the output of --json\n" : "");
}

std::string starts_table(const run::Job& job, terminal::Look look) {
  if (!job.is_continued()) return {};
  const run::Usage whole = job.usage();
  const bool is_simulated = whole.totals.simulated.has_value();
  std::vector<terminal::Table::Column> columns = {{"start"}, {""}};
  for (const char* heading : is_simulated ? std::vector{"simulated time", "simulated energy"}
                                          : std::vector{"wall time", "measured", "modelled"})
    columns.push_back({heading, terminal::Table::Align::right});
  terminal::Table table(columns);
  const auto add = [&](const std::string& name, const std::string& state, const run::Usage& usage) {
    const std::string wall = terminal::spoken(usage.wall);
    if (is_simulated)
      table.add({name, state, wall, total_text(usage.totals.simulated)});
    else
      table.add({name, state, wall, total_text(usage.totals.measured),
                 total_text(usage.totals.modelled)});
  };
  const bool ranks_changed = std::ranges::any_of(job.records, [&](const run::JobRecord& record) {
    return record.ranks != job.records.front().ranks;
  });
  for (const run::JobRecord& record : job.records) {
    std::string state(store::word_for(record.standing));
    if (ranks_changed && record.ranks)
      state += fmt::format(", {} rank{}", *record.ranks, record.ranks == 1.0 ? "" : "s");
    add(record.id, state, record.usage);
  }
  add("together", "", whole);
  if (!job.missing) return table.text(look);
  return table.text(look) +
         indented(fmt::format(
             "not included: the record {} and those before it, which are not in this folder",
             *job.missing));
}

}  // namespace parajoule::summary

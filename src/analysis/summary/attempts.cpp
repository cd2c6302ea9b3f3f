#include "analysis/summary/attempts.h"

#include <algorithm>

#include <fmt/format.h>

#include "analysis/summary/endings.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {

namespace {

using run::Attempt;

terminal::EnergyUnit unit_of_job(const run::Job& job) {
  const run::Cost cost = job.sum(&Attempt::cost);
  return terminal::unit_for(std::max(cost.measured, cost.modelled));
}

std::string job_work_text(const run::Job& job) {
  const std::int64_t steps = job.sum(&Attempt::steps);
  if (steps == 0) return {};
  std::set<std::size_t> ranks;
  bool knows_samples = true;
  for (const Attempt& attempt : job.attempts) {
    if (attempt.steps > 0) ranks.insert(attempt.processes.size());
    knows_samples &= attempt.steps == 0 || attempt.samples > 0;
  }
  const base::Seconds time = job.sum(&Attempt::in_steps).time;
  const auto samples = double(job.sum(&Attempt::samples));
  return fmt::format("{} steps on {}{} rank{}, {}{} per step", steps,
                     ranks.size() > 1 ? fmt::format("{} to ", *ranks.begin()) : "", *ranks.rbegin(),
                     *ranks.rbegin() == 1 ? "" : "s",
                     knows_samples && time.count() > 0
                         ? terminal::rounded(samples / time.count()) + " samples/s, "
                         : "",
                     terminal::step_time(time / double(steps)));
}

}  // namespace

std::vector<NamedLine> attempt_lines(const run::Run& run) {
  const run::Job& job = run.job;
  if (job.attempts.size() < 2) return {};
  if (job.records == 1)
    return {{"attempts", fmt::format("{}, all included here", job.attempts.size())}};
  return {{"whole job",
           fmt::format("{} attempts in {}; the other figures are this run's", job.attempts.size(),
                       terminal::spoken(job.sum(&Attempt::cost).time))},
          {"  energy", totals_line(job.totals, unit_of_job(job))},
          {"  training", job_work_text(job)}};
}

std::string attempts_table(const run::Run& run, terminal::Look look, std::size_t columns) {
  constexpr auto right = terminal::Table::Align::right;
  if (run.job.attempts.size() < 2) return {};
  const energy::Label label =
      run.job.totals.measured ? energy::Label::measured : energy::Label::modelled;
  terminal::Table table({{"attempt"},
                         {"run"},
                         {"state"},
                         {"time", right},
                         {std::string(energy::name_of(label)), right},
                         {"ranks", right},
                         {"steps", right},
                         {"lost", right},
                         {"start-up", right}});
  for (int number = 0; const Attempt& attempt : run.job.attempts)
    table.add({fmt::to_string(++number), attempt.run_id,
               std::string(store::word_for(attempt.standing)), terminal::clock(attempt.cost.time),
               unit_of_job(run.job).text(attempt.cost.energy(label)),
               fmt::to_string(attempt.processes.size()), fmt::to_string(attempt.steps),
               fmt::to_string(attempt.has_died() ? attempt.unsaved_steps : 0),
               terminal::clock(attempt.start_up.time)});
  return table.fitting(look, columns, 5);
}

}  // namespace parajoule::summary

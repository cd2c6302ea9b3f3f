// What the whole job would take, and what each finding would save in it, given its length.

#include <algorithm>

#include <fmt/format.h>

#include "analysis/run/wording.h"
#include "analysis/show/report/advice.h"
#include "analysis/show/report/sections.h"
#include "analysis/show/report/words.h"
#include "base/error.h"
#include "runs/terminal/energy_unit.h"

namespace parajoule::report {
namespace {

/// The job that a page projects its versions to.
struct WholeJob {
  energy::Label label;
  run::WorkUnit unit;
  double work;
  Rates rates;
};

struct ProjectedSaving {
  run::Finding finding;
  double joules;
};

/// The largest saving comes first.
std::vector<ProjectedSaving> projected_savings(const Version& version, int versions,
                                               const WholeJob& job) {
  std::vector<ProjectedSaving> savings;
  for (const Advice& advice : advice_for(version.runs, versions)) {
    if (run::saving_text(*version.mean, advice.finding).empty()) continue;
    const std::string& cause = advice.finding.cause;
    double joules = 0;
    for (const RunDigest* run : version.runs) {
      const auto own = std::ranges::find(run->candidates, cause, &run::Finding::cause);
      const bool has_own = version.runs.size() > 1 && own != run->candidates.end();
      joules +=
          run->saved_joules(has_own ? *own : advice.finding) *
          run::growth_of_cause(cause, *run->work, run->activities.value_or(run::Attribution()),
                               job.work / run->work->count(job.unit));
    }
    savings.push_back({advice.finding, joules / double(version.runs.size())});
  }
  std::ranges::stable_sort(savings, std::greater(), &ProjectedSaving::joules);
  return savings;
}

std::vector<Cell> whole_job_row(std::vector<Cell> cells, double joules, const WholeJob& job,
                                const Unit& unit) {
  const double kwh = base::kilowatt_hours({joules});
  cells.push_back({std::string(energy::name_of(job.label))});
  cells.push_back(cell_of(in(unit, kwh)));
  for (const auto& rate : {job.rates.price, job.rates.carbon})
    cells.push_back(rate ? cell_of(*rate * kwh) : Cell{"-"});
  return cells;
}

/// Returns "670 kWh, 201 in money and 255 kg of CO2".
std::string energy_with_amounts(double joules, const WholeJob& job) {
  std::vector<std::string> amounts = amounts_for(joules, job.rates);
  amounts.insert(amounts.begin(), terminal::energy_in_prose({base::kilowatt_hours({joules})}));
  return list_text(amounts);
}

void answer_for_one_job(const Version& version, const run::Cost& cost, const WholeJob& job,
                        std::vector<std::string>& said) {
  said.push_back(fmt::format("For {}, it would take {}, in {}.", run::work_text(job.unit, job.work),
                             energy_with_amounts(cost.energy(job.label).value, job),
                             terminal::approximate_time(cost.time)));
  for (const auto& [finding, joules] : projected_savings(version, 1, job))
    said.push_back(fmt::format("{}: up to {} could be saved.", capitalised(finding.title),
                               energy_with_amounts(joules, job)));
  if (const double uncertainty = version.runs.front()->uncertainty; uncertainty > 0)
    said.push_back(fmt::format(
        "These amounts are as uncertain as the run's energy, ± {}, if the job goes on as it began.",
        percent_text(100 * uncertainty)));
  const std::string unseen =
      never_seen_sentence(run::pauses_never_seen(work_of(version.runs), job.unit, job.work));
  if (!unseen.empty()) said.push_back(unseen);
}

WholeJob whole_job_of(const Request& request, const Page& page) {
  if (const auto& verdict = page.verdict; verdict && request.versions.size() == 2)
    return {verdict->found.label, verdict->found.unit, *verdict->found.job_work, verdict->rates};
  if (request.versions.size() == 1) {
    const Version& version = request.versions.front();
    if (const auto cost = unit_cost_of(version); cost && version.point.partial.empty())
      return {*version.mean->label(), cost->unit,
              run::work_in(*request.job_length, work_of(version.runs), cost->unit),
              version.runs.back()->rates};
  }
  throw base::Error(base::Fault::usage, std::string(job_length_refusal));
}

run::Cost cost_of_whole_job(const Version& version, const WholeJob& job) {
  run::Cost mean;
  for (const run::Work& run : work_of(version.runs))
    mean += run::projected_cost(run, job.unit, job.work) * (1 / double(version.runs.size()));
  return mean;
}

}  // namespace

void add_whole_job(const Request& request, Page& page) {
  if (!request.job_length) return;
  const WholeJob job = whole_job_of(request, page);
  const std::vector<Version>& versions = request.versions;
  std::vector<double> totals;
  if (page.verdict) {
    totals = {page.verdict->found.energy.first, page.verdict->found.energy.second};
  } else {
    const run::Cost cost = cost_of_whole_job(versions.front(), job);
    totals = {cost.energy(job.label).value};
    answer_for_one_job(versions.front(), cost, job, page.answer);
    if (page.overview) page.overview->follows_answer = true;
  }
  const Unit unit = Units().energy;
  Table table{.id = "whole-job",
              .title = "For " + run::work_text(job.unit, job.work),
              .columns = {{"run", "run"},
                          {"what", ""},
                          {.heading = "cause", .csv = "cause", .aside = true},
                          {.heading = "label", .csv = "label", .once = true},
                          {"energy, " + unit.name, "energy_kwh"},
                          {"cost", "cost"},
                          {"CO2, g", "co2_grams"}},
              .notes = {"A saving is the most that removing its cause would give."}};
  for (std::size_t i = 0; i < versions.size(); ++i) {
    const Cell name{versions[i].name};
    table.rows.push_back(whole_job_row({name, {"whole job"}, {"-"}}, totals[i], job, unit));
    for (const auto& [finding, joules] : projected_savings(versions[i], int(versions.size()), job))
      table.rows.push_back(
          whole_job_row({name, {"saving: " + finding.title}, {finding.cause}}, joules, job, unit));
  }
  page.sections.push_back(
      {.id = "whole-job", .title = "What would the whole job take?", .parts = {std::move(table)}});
}

}  // namespace parajoule::report

// The findings about the lines of a program's loop. A line gets advice only if there is evidence
// that its work can go; otherwise its finding is a fact.

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/run/checks.h"
#include "analysis/run/wording.h"
#include "runs/terminal/numbers.h"

namespace parajoule::run {
namespace {

using base::Seconds;

std::vector<CallSite> lines_of(const Training& training, Activity activity) {
  std::vector<CallSite> sites = call_sites(training.stacks);
  std::erase_if(sites, [&](const CallSite& site) { return site.activity != activity; });
  return sites;
}

/// Returns the line that has most of a phase's time, if there is one.
std::optional<CallSite> main_line_of(const Training& training, Activity activity) {
  const std::vector<CallSite> sites = lines_of(training, activity);
  if (sites.empty() || 2 * sites[0].cost.time < training.whole[activity].time) return {};
  return sites[0];
}

std::string callee_of(const CallSite& site) {
  return site.callee.empty() ? "this line" : site.callee;
}

bool is_notable(const CallSite& site, const Training& training) {
  return site.cost.time > least_share * training.whole.sum(is_in_loop).time;
}

Finding line_finding(const Run& run, const CallSite& site, const Cost& saving) {
  const Training& training = *run.training;
  const Conditions& conditions = conditions_of(run);
  const double steps = double(training.steps) * double(training.ranks.size());
  Finding finding{.cause = "between_steps", .title = "time at " + site.name()};
  const bool is_rare = site.runs_per_step > 0 && site.runs_per_step < 0.5;
  const Seconds each = site.cost.time / (is_rare ? steps * site.runs_per_step : steps);
  finding.evidence =
      fmt::format("it took {} {}", terminal::step_time(each), is_rare ? "each time" : "per step");
  if (const auto innermost = site.innermost_line())
    finding.evidence += ", mostly at " + innermost->place();
  if (!site.frequency().empty()) finding.evidence += "; runs: " + site.frequency();
  if (conditions.on_gpus && conditions.gpu_wait == site.innermost_line().value_or(site.caller))
    finding.evidence += "; it waits for kernels that were launched since the last pass or update";
  if (site.evidence == Evidence::monitors)
    finding.remedy = remedy_for("logging line", run, callee_of(site));
  return costing(training, saving, finding);
}

/// Returns the first three places, if they take so much time together.
std::optional<std::string> places_with(const std::vector<CallSite>& lines, Seconds time) {
  std::vector<std::string> places;
  for (const CallSite& line : lines) {
    if (!std::ranges::contains(places, line.caller.place())) {
      if (places.size() == 3) continue;
      places.push_back(line.caller.place());
    }
    time -= line.cost.time;
  }
  if (places.empty() || time > Seconds(0)) return {};
  return fmt::to_string(fmt::join(places, ", "));
}

}  // namespace

std::vector<Finding> further_line_findings(const Run& run) {
  const std::vector<CallSite> lines = lines_of(*run.training, Activity::between_steps);
  std::vector<Finding> findings;
  for (std::size_t i = 1; i < lines.size() && has_long_loop(*run.training); ++i)
    if (is_notable(lines[i], *run.training))
      findings.push_back(line_finding(run, lines[i], lines[i].cost));
  for (const CallSite& site : lines_of(*run.training, Activity::forward))
    if (site.evidence == Evidence::preprocesses && is_notable(site, *run.training) &&
        has_long_loop(*run.training)) {
      Finding& finding = findings.emplace_back(line_finding(run, site, site.cost));
      finding.cause = "preprocessing";
      finding.title = "preprocessing at " + site.name();
    }
  return findings;
}

void name_costliest_line(const Run& run, Finding& finding) {
  const Training& training = *run.training;
  const Seconds between = training.whole[Activity::between_steps].time;
  const std::vector<CallSite> lines = lines_of(training, Activity::between_steps);
  if (lines.empty()) return;
  if (!is_notable(lines[0], training) && 2 * lines[0].cost.time < between) {
    const auto places = places_with(lines, between / 2);
    finding.evidence += places ? ", mostly at " + *places : ", in many small lines";
    finding.remedy.clear();
    return;
  }
  // The line has its part in the other ranks' waiting, and in what the warm-up leaves.
  Finding of_line =
      line_finding(run, lines[0], finding.saving.value_or(Cost()) * (lines[0].cost.time / between));
  if (!finding.ranks.empty()) {
    of_line.ranks = finding.ranks;
    of_line.evidence = fmt::format("on average over the ranks, {}; on {}, {}", of_line.evidence,
                                   numbered("rank", finding.ranks), finding.evidence);
  }
  finding = std::move(of_line);
}

void explain_evaluation(const Run& run, Finding& finding) {
  if (explain_evaluation_by_restarts(run, finding)) return;
  const Training& training = *run.training;
  Seconds unproven{0};
  for (const CallSite& site : lines_of(training, Activity::evaluation))
    if (site.evidence == Evidence::unproven) unproven += site.cost.time;
  const auto site = main_line_of(training, Activity::evaluation);
  const bool has_function = site && !site->below.empty() && site->below.front().is_users() &&
                            !site->callee.ends_with("forward");
  if (site) finding.evidence += ", mostly at " + site->name();
  if (2 * unproven > training.whole[Activity::evaluation].time) {
    finding.evidence += "; whether the training needs their results is not known";
    finding.remedy.clear();
  } else if (has_function && finding.remedy == remedy_for("evaluation", run)) {
    finding.remedy = remedy_for("evaluating function", run, site->callee);
  }
}

bool explain_own_loader(const Run& run, Finding& finding) {
  const auto site = main_line_of(*run.training, Activity::data_wait);
  if (!site || site->evidence != Evidence::own_loader) return false;
  finding.evidence += ", mostly at " + site->name();
  finding.remedy = remedy_for("own loader", run, site->caller.place());
  return true;
}

std::string start_lines_text(const Run& run) {
  constexpr std::size_t most_lines = 3;
  constexpr double least_part = 0.1;
  if (!run.training) return {};
  const Training& training = *run.training;
  std::vector<std::string> lines;
  for (const CallSite& site :
       call_sites(training.stacks, [](Activity each) { return each == Activity::start; }))
    if (lines.size() < most_lines &&
        site.cost.time > least_part * training.whole[Activity::start].time)
      lines.push_back(fmt::format(
          "{} {}", site.name(), terminal::spoken(site.cost.time / double(training.ranks.size()))));
  return fmt::to_string(fmt::join(lines, ", "));
}

}  // namespace parajoule::run

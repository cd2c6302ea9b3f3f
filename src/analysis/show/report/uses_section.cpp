// Where the energy of all runs went, and what they could save.

#include <algorithm>
#include <functional>
#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/show/report/advice.h"
#include "analysis/show/report/sections.h"
#include "analysis/show/report/words.h"

namespace parajoule::report {
namespace {

constexpr std::size_t most_runs = 30;
constexpr std::size_t most_changes = 3;

/// The tables of many runs group the activities into a few uses, whose names programs rely on.
struct Use {
  std::string name, column;
  std::vector<run::Activity> activities;
  std::vector<std::string> causes =
      {};  ///< of the findings that the table of advice lists under it
  bool is_avoidable = true;
};

/// Only pipelines have the last use.
std::span<const Use> uses_of(bool is_pipeline) {
  using enum run::Activity;
  static const std::vector<Use> all = {
      {"useful training",
       "useful_training",
       {forward, backward, graph_replay, inference, update, custom},
       {},
       false},
      {"evaluation", "evaluation", {evaluation, wait_evaluation}, {"evaluation"}},
      {"data wait", "data_wait", {data_wait, wait_data}, {"data_wait"}},
      {"exposed communication",
       "exposed_communication",
       {wait_network, wait_unknown},
       {"network", "missing_no_sync", "unknown_wait"}},
      {"waiting for stragglers",
       "waiting_for_stragglers",
       {wait_slow_rank},
       {"slow_rank", "uneven_steps"}},
      {"checkpoints", "checkpoints", {checkpoint, wait_checkpoint}, {"checkpoint"}},
      {"start-up", "start_up", {start, wait_start, compilation}, {"recompilation"}},
      {"idle and other",
       "idle_and_other",
       {between_steps, wait_between_steps, stall, end, other_nodes},
       {"between_steps"},
       false},
      {"pipeline bubble", "pipeline_bubble", {wait_pipeline}, {"pipeline_bubble", "long_stage"}}};
  return std::span(all).first(all.size() - (is_pipeline ? 0 : 1));
}

std::span<const Use> uses_of(const Repeats& runs) {
  return uses_of(std::ranges::any_of(runs, &RunDigest::is_pipeline));
}

std::string use_of(const run::Finding& finding) {
  for (const Use& use : uses_of(true))
    if (std::ranges::count(use.causes, finding.cause) > 0) return use.name;
  return finding.cause;
}

double joules_of(const Use& use, const RunDigest& run) {
  double joules = 0;
  for (const run::Activity activity : use.activities)
    joules += run.joules((*run.activities)[activity]);
  return joules;
}

/// Watt hours, to a hundred-thousandth of what the run took.
Cell wh(double joules, double total) {
  return cell_of(joules / 3600, joules == 0 ? 0 : total / 3600 / 1e5);
}
Cell share_cell(double part) { return {fmt::format("{:.1f}", 100 * part)}; }
Cell exact_cell(bool is_known, double value) { return {is_known ? fmt::to_string(value) : "-"}; }
Cell label_cell(const RunDigest& run) {
  return {std::string(run.label ? energy::name_of(*run.label) : "-")};
}

std::string change_of(const run::Finding& finding) {
  return sentence(finding.title + (finding.remedy.empty() ? "" : ": " + finding.remedy));
}

Table uses_table(const RunDigest& run, std::size_t number) {
  Table table{.id = fmt::format("uses-{}", number + 1),
              .title = fmt::format("{}, energy {}", run.run.text(), label_cell(run).text),
              .columns = {{"used for", "use"},
                          {"Wh", "wh"},
                          {"%", "percent"},
                          {"saved without it, Wh", "saving_wh"}}};
  const double total = run.joules(run.total);
  for (const Use& use : uses_of(run.is_pipeline)) {
    // Without a straggler, a run also saves the straggler's own extra time.
    double saved = 0;
    for (const run::Finding& finding : run.candidates)
      if (use_of(finding) == use.name) saved += run.saved_joules(finding);
    const double joules = joules_of(use, run);
    table.rows.push_back({{use.name},
                          wh(joules, total),
                          share_cell(joules / total),
                          use.is_avoidable ? wh(std::max(joules, saved), total) : Cell{"-"}});
  }
  table.rows.push_back({{"total"}, wh(total, total), share_cell(1), {"-"}});
  for (const run::Finding& finding : run.findings)
    if (const double saved = run.saved_joules(finding) / 3600; saved > 0)
      table.notes.push_back(fmt::format("{} That would save {} Wh.", change_of(finding),
                                        supported(saved, 0, saved * run.uncertainty)));
  return table;
}

Table uses_by_run(const Repeats& runs) {
  Table table{.id = "uses",
              .title = "What each run used its energy for, in %",
              .columns = {{"run", "run"}, {"energy", "label"}, {"Wh", "wh"}},
              .aside = true};
  const std::span<const Use> uses = uses_of(runs);
  for (const Use& use : uses) table.columns.push_back({use.name, use.column + "_percent"});
  for (const RunDigest* run : runs) {
    const double total = run->joules(run->total);
    table.rows.push_back({{run->run.text()}, label_cell(*run), {supported(total / 3600, 0)}});
    for (const Use& use : uses)
      table.rows.back().push_back(share_cell(joules_of(use, *run) / total));
  }
  return table;
}

Table uses_by_configuration(const Repeats& all, const Request& request) {
  const auto names = names_by_run(request);
  std::vector<std::string> order;
  std::map<std::string, Repeats> runs;
  for (const RunDigest* run : all) {
    const std::string name = name_in(names, run->run);
    if (!runs.contains(name)) order.push_back(name);
    runs[name].push_back(run);
  }
  Table table{.id = "uses-by-configuration",
              .title = "What the energy was used for, in %",
              .columns = {{"run", "run"}},
              .notes = {"Evaluation, data wait and checkpoints include the waiting that they cause "
                        "in other ranks."},
              .aside = !request.versions.empty()};
  const std::span<const Use> uses = uses_of(all);
  for (const Use& use : uses) table.columns.push_back({use.name, use.column + "_percent"});
  for (const std::string& name : order) {
    table.rows.push_back({{name}});
    for (const Use& use : uses) {
      double part = 0;
      for (const RunDigest* run : runs[name])
        part += joules_of(use, *run) / run->joules(run->total);
      table.rows.back().push_back(share_cell(part / double(runs[name].size())));
    }
  }
  return table;
}

Table activities_table(const std::vector<RunDigest>& runs) {
  Table table{.id = "activities",
              .title = "Time and energy of each run by activity",
              .columns = {{"run", "run"},
                          {"id", "id"},
                          {"activity", "activity"},
                          {"s of all ranks", "rank_seconds"},
                          {"energy", "label"},
                          {"J", "joules"}},
              .aside = true};
  for (const RunDigest& run : runs)
    for (const run::ActivityNames& names : run::activities) {
      if (!run.activities || !run.activities->has(names.activity)) continue;
      const run::Cost& cost = (*run.activities)[names.activity];
      table.rows.push_back({{run.run.name},
                            {run.run.id},
                            {std::string(names.key)},
                            exact_cell(true, cost.time.count()),
                            label_cell(run),
                            exact_cell(run.label.has_value(), run.joules(cost))});
    }
  return table;
}

Table findings_table(const std::vector<RunDigest>& runs) {
  Table table{.id = "findings",
              .title = "The findings of each run",
              .columns = {{"run", "run"},
                          {"id", "id"},
                          {"cause", "cause"},
                          {"ranks", "ranks"},
                          {"share of the loop", "share"},
                          {"energy", "label"},
                          {"saving, J", "saving_joules"},
                          {"finding", "title"},
                          {"evidence", "evidence"},
                          {"remedy", "remedy"}},
              .aside = true};
  for (const RunDigest& run : runs)
    for (const run::Finding& finding : run.findings)
      table.rows.push_back({{run.run.name},
                            {run.run.id},
                            {finding.cause},
                            {fmt::to_string(fmt::join(finding.ranks, " "))},
                            exact_cell(finding.share.has_value(), finding.share.value_or(0)),
                            label_cell(run),
                            exact_cell(run.label && finding.saving, run.saved_joules(finding)),
                            {finding.title},
                            {finding.evidence},
                            {finding.remedy}});
  return table;
}

/// What one change would save in a mean run of one series, in joules.
struct Change {
  std::string series;
  run::Finding finding;
  double saving, total;
};

/// Each series is judged by its own runs. The largest saving comes first.
std::vector<Change> changes_of(const std::map<std::string, Repeats>& all) {
  std::vector<Change> changes;
  for (const auto& [series, runs] : all) {
    const RunDigest& first = *runs.front();
    double total = 0;
    for (const RunDigest* run : runs) total += first.joules(run->total) / double(runs.size());
    for (const Advice& advice : advice_for(runs, int(all.size()))) {
      changes.push_back({series, advice.finding, first.saved_joules(advice.finding), total});
      if (advice.runs < std::ssize(runs))
        changes.back().finding.title +=
            fmt::format(" (in {} of {} runs)", advice.runs, runs.size());
    }
  }
  std::ranges::stable_sort(changes, std::greater<>(), &Change::saving);
  return changes;
}

Table advice_table(const std::vector<Change>& changes) {
  Table table{.id = "advice",
              .title = "What could be saved in a run",
              .columns = {{"run", "run"},
                          {.heading = "used for", .csv = "use", .aside = true},
                          {"at most, Wh", "saving_wh"},
                          {"of, Wh", "wh"},
                          {"how", "change"},
                          {.heading = "cause", .csv = "cause", .aside = true}}};
  for (const auto& [series, finding, saving, total] : changes)
    table.rows.push_back({{series},
                          {use_of(finding)},
                          saving > 0 ? wh(saving, total) : Cell{"-"},
                          total > 0 ? wh(total, total) : Cell{"-"},
                          {change_of(finding)},
                          {finding.cause}});
  std::ranges::stable_sort(table.rows, {}, [](const auto& row) { return row[0].text; });
  return table;
}

/// One sentence for each of the largest changes, with the series that it helps.
void advise(const std::vector<Change>& changes, std::size_t series, const Unit& unit, Page& page) {
  const auto number = [&](double joules) {
    return to_digits(in(unit, base::kilowatt_hours({joules})), 2);
  };
  std::vector<std::string> order;
  std::map<std::string, std::vector<std::string>> savings;
  for (const auto& [name, finding, saving, total] : changes) {
    if (saving <= 0) continue;
    const std::string change = change_of(finding);
    if (!savings.contains(change)) order.push_back(change);
    savings[change].push_back(fmt::format("{} of {} {}{}", number(saving), number(total), unit.name,
                                          series > 1 ? " with " + name : ""));
  }
  order.resize(std::min(order.size(), most_changes));
  for (const std::string& change : order)
    page.supported.push_back(
        fmt::format("{} A run could save up to {}.", change, list_text(savings[change])));
}

}  // namespace

void add_uses(const Request& request, Page& page) {
  if (request.digests.empty()) return;
  Section section{.id = "uses", .title = "Where did the energy go?"};
  const auto series = names_by_run(request, &NamedPoint::series);
  std::map<std::string, Repeats> by_series;
  Repeats attributed;
  for (const RunDigest& run : request.digests) {
    by_series[name_in(series, run.run)].push_back(&run);
    if (run.has_phases && run.joules(run.total) > 0) attributed.push_back(&run);
  }
  if (!attributed.empty()) section.parts.emplace_back(uses_by_run(attributed));
  if (attributed.size() > 1) section.parts.emplace_back(uses_by_configuration(attributed, request));
  std::size_t shown = 0;
  for (const RunDigest* run : attributed) {
    if (!run->first || shown == most_runs) continue;
    Table table = uses_table(*run, shown++);
    table.aside = attributed.size() > 1 || !request.versions.empty();
    section.parts.emplace_back(std::move(table));
  }
  const std::vector<Change> changes = changes_of(by_series);
  if (request.versions.empty()) advise(changes, by_series.size(), request.units.energy, page);
  Table advice = advice_table(changes);
  advice.aside = !request.versions.empty() || changes.empty();
  section.parts.emplace_back(std::move(advice));
  section.parts.emplace_back(activities_table(request.digests));
  section.parts.emplace_back(findings_table(request.digests));
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

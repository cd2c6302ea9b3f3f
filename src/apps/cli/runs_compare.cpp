#include "apps/cli/runs_compare.h"

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <iostream>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <unistd.h>

#include "analysis/show/exports/measure_fields.h"
#include "analysis/show/report/comparison.h"
#include "analysis/show/report/named_runs.h"
#include "analysis/show/report/report_input.h"
#include "analysis/show/report/work_verdict.h"
#include "analysis/show/summary/energy_text.h"
#include "analysis/show/summary/run_text.h"
#include "analysis/show/summary/told.h"
#include "apps/cli/job_length.h"
#include "apps/cli/path_or_run.h"
#include "base/error.h"
#include "base/nearest.h"
#include "base/shell.h"
#include "base/text.h"
#include "metering/store/folder.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/json_output.h"
#include "runs/terminal/live.h"
#include "runs/terminal/table.h"

namespace parajoule::cli {
namespace {

using report::Comparison;
using report::Judgement;
using report::Point;
using std::filesystem::path;

struct CompareArguments {
  std::string records;
  std::vector<std::string> sides;
  std::vector<std::string> limits;
  std::optional<run::JobLength> job_length;
  bool json = false;
};

struct ComparedSide {
  std::vector<Point> points;
  std::vector<report::RunDigest> digests;

  bool is_whole() const { return std::ranges::none_of(points, &Point::is_incomplete); }
};

/// Adds the side's simulated runs to `simulated`.
ComparedSide side_of(const std::string& records, const std::string& side,
                     std::vector<report::SimulatedRun>& simulated) {
  report::ReportInput input;
  if (means_path(side, records))
    report::add_path(side, input);
  else
    report::add_named_runs(named_record(records, side), side, input);
  report::add_samples(input);
  report::complete(input);
  std::vector<std::string> lines = report::told(input.left_out);
  lines.insert(lines.end(), input.missing.begin(), input.missing.end());
  for (const std::string& line : lines)
    std::cerr << fmt::format("parajoule: {}\n", terminal::shown(line));
  if (input.rows.empty())
    throw base::Error(
        base::Fault::input,
        fmt::format("'{}' contains no runs{}", side, lines.empty() ? "" : " that can be compared"));
  simulated.insert(simulated.end(), input.simulated.begin(), input.simulated.end());
  std::vector<Point> points = report::distinct(report::grouped(input.rows));
  for (const Point& point : points)
    if (!point.partial.empty())
      std::cerr << fmt::format(
          "parajoule: {}: its energy is not compared, because it was metered for only a part of "
          "the time ({})\n",
          terminal::shown(point.series), terminal::shown(point.partial.front()));
  return {std::move(points), std::move(input.digests)};
}

/// A side is called by its runs' name, or else as the command line has it.
std::optional<report::WorkVerdict> verdict_on_sides(const ComparedSide& first,
                                                    const ComparedSide& second,
                                                    const CompareArguments& arguments) {
  if (first.points.size() != 1 || second.points.size() != 1) return {};
  const Point &a = first.points.front(), &b = second.points.front();
  std::vector<std::string> names = {a.series, b.series};
  if (names[0] == names[1]) names = arguments.sides;
  if (names[0] == names[1]) names = {"the first", "the second"};
  return report::work_verdict({names[0], &a, report::repeats_of(a, first.digests)},
                              {names[1], &b, report::repeats_of(b, second.digests)},
                              arguments.job_length);
}

/// What a limit comes to.
std::string judgement_text(const Comparison& comparison, Judgement judgement) {
  if (judgement == Judgement::worse) return "beyond the limit";
  if (judgement == Judgement::within) return "within the limit";
  if (comparison.configurations == 0 && comparison.quantity == report::equal_work)
    return "cannot tell: each side needs one version of the same training, with a whole energy";
  const bool is_score = comparison.quantity.starts_with(report::score_prefix);
  if (comparison.configurations == 0 && is_score)
    return "cannot tell: two versions of a training need finite values of this score after equal "
           "work, the first other than 0";
  if (comparison.configurations == 0)
    return "cannot tell: no configuration has this number on both sides";
  if (!comparison.half_width && (is_score || comparison.quantity == report::equal_work))
    return "cannot tell: this needs repeated runs on both sides";
  if (!comparison.half_width)
    return "cannot tell: this needs repeated runs on both sides, or several configurations";
  return "cannot tell: the 95 % interval contains the limit";
}

/// Of a quantity without a limit, as one would say it.
std::string sentence_of(const Comparison& comparison, std::string_view what) {
  if (!comparison.change_percent)
    return fmt::format("The two sides have no configuration in common whose {} is known.", what);
  const std::string change = report::change_text(comparison, what);
  if (report::is_beyond_chance(comparison)) return fmt::format("The second {}.", change);
  if (comparison.half_width)
    return fmt::format("No difference in {} beyond chance: the second {}.", what, change);
  return fmt::format(
      "The second {}; how much of that is chance, only repeated runs on both sides can tell.",
      change);
}

std::string_view word_of(Judgement judgement) {
  if (judgement == Judgement::worse) return "worse";
  return judgement == Judgement::within ? "within" : "unknown";
}

/// What was asked of a quantity, with the answer.
struct ConditionAnswer {
  std::string of;  ///< the limit as it was given, else the quantity
  Comparison found;
  Judgement judgement;
};

/// A score that is no longer a number is beyond any limit.
ConditionAnswer answer_on_score(const std::string& text, const report::Limit& limit,
                                const run::Verdict& verdict) {
  const std::string name = limit.quantity.substr(report::score_prefix.size());
  std::vector<std::string_view> names;
  for (const run::ScoreComparison& score : verdict.scores) names.push_back(score.name);
  const auto score = std::ranges::find(verdict.scores, name, &run::ScoreComparison::name);
  if (score == verdict.scores.end() && !names.empty())
    std::cerr << fmt::format("parajoule: the two sides have no score '{}' in common{}\n",
                             base::shown(name), base::without_controls(base::hint(name, names)));
  const Comparison found = report::comparison_of_score(verdict, limit.quantity);
  const bool has_diverged = score != verdict.scores.end() && score->work &&
                            std::isfinite(score->sides[0].values.mean) &&
                            !std::isfinite(score->sides[1].values.mean);
  return {text, found, has_diverged ? Judgement::worse : report::judged(found, limit)};
}

/// All that the command prints.
struct SidesCompared {
  std::optional<report::WorkVerdict> verdict;
  std::vector<Comparison> quantities = {};  ///< That of the verdict comes last.
  std::vector<ConditionAnswer> answers = {};
  std::string basis = {};
};

int status_of(const std::vector<ConditionAnswer>& answers) {
  int status = launch::done;
  for (const ConditionAnswer& answer : answers) {
    if (answer.judgement == Judgement::worse) return launch::worse;
    if (answer.judgement == Judgement::unknown) status = launch::cannot_tell;
  }
  return status;
}

/// docs/compare.schema.json.
void tell_programs(const SidesCompared& compared) {
  const auto& [verdict, all, answers, basis] = compared;
  using Json = nlohmann::ordered_json;
  Json quantities = Json::array(), judgements = Json::array();
  for (const Comparison& each : all)
    quantities.push_back({{"quantity", each.quantity},
                          {"configurations", each.configurations},
                          {"repeats", each.repeats},
                          {"change_percent", each.change_percent},
                          {"half_width_95_percent", each.half_width}});
  for (const ConditionAnswer& answer : answers)
    judgements.push_back({{"of", answer.of}, {"judgement", word_of(answer.judgement)}});
  Json told = {{"format", "parajoule comparison"},
               {"version", 1},
               {"quantities", std::move(quantities)},
               {"judgements", std::move(judgements)},
               {"status", status_of(answers)}};
  if (!basis.empty()) told["basis"] = basis;
  if (verdict) told["verdict"] = report::verdict_json(*verdict);
  std::cout << terminal::json_text(told, 1);
}

void tell_people(const SidesCompared& compared, bool limited) {
  const auto& [verdict, all, answers, basis] = compared;
  terminal::Table table({{"quantity"},
                         {"configurations", terminal::Table::Align::right},
                         {"repeats", terminal::Table::Align::right},
                         {"change from first to second", terminal::Table::Align::right}});
  for (const Comparison& each : all)
    table.add({each.quantity, std::to_string(each.configurations), std::to_string(each.repeats),
               report::change_text(each)});
  if (verdict) {
    for (const std::string& sentence : report::sentences_of(*verdict))
      std::cout << base::without_controls(sentence) << '\n';
    std::cout << '\n';
  } else if (!limited) {
    const bool energy = all[0].change_percent || !all[1].change_percent;
    std::cout << sentence_of(energy ? all[0] : all[1], energy ? "energy" : "time") << "\n\n";
  }
  std::cout << table.text(terminal::look_of(STDOUT_FILENO));
  if (verdict) std::cout << "All but the last cover whole runs, with their start.\n";
  if (limited)
    for (const ConditionAnswer& answer : answers)
      std::cout << fmt::format("{}: {}\n", answer.of,
                               judgement_text(answer.found, answer.judgement));
  if (!basis.empty()) std::cout << summary::indented(basis, 0);
}

/// Prints what differs, with intervals, then a line on each limit. Either side is a record, an id,
/// a name, a folder of records or a CSV of runs. Gives 0 if no limit is passed, 1 if one surely is,
/// 7 if it cannot be told; where no limit is set, of more energy by the verdict, or else in whole
/// runs. Throws Error{usage, input} for what is none of those.
int compare(const CompareArguments& arguments) {
  const std::vector<std::string>& limits = arguments.limits;
  std::vector<report::Limit> asked;
  for (const std::string& text : limits) asked.push_back(report::limit_of(text));
  std::vector<report::SimulatedRun> simulated;
  const auto first = side_of(arguments.records, arguments.sides.at(0), simulated);
  const auto second = side_of(arguments.records, arguments.sides.at(1), simulated);
  SidesCompared compared{.verdict = verdict_on_sides(first, second, arguments)};
  auto& [verdict, all, answers, basis] = compared;
  if (arguments.job_length && !verdict)
    throw base::Error(base::Fault::usage, std::string(report::job_length_refusal));
  if (!simulated.empty()) basis = report::basis_text(simulated);
  if ((first.points.front().label == "simulated") != (second.points.front().label == "simulated"))
    basis = "Only one side is simulated, and simulated runs are not compared with real ones.";
  const bool are_whole = first.is_whole() && second.is_whole();
  if (!are_whole) basis = "Interrupted runs are compared only by the cost of their work.";
  for (const std::string_view name : report::compared_quantities())
    all.push_back(are_whole ? report::compared(first.points, second.points, name)
                            : Comparison{std::string(name)});
  if (verdict) all.push_back(report::comparison_of(verdict->found));
  for (std::size_t i = 0; i < asked.size(); ++i) {
    const auto known = std::ranges::find(all, asked[i].quantity, &Comparison::quantity);
    const Comparison found = known == all.end() ? Comparison{asked[i].quantity} : *known;
    answers.push_back(verdict && found.quantity.starts_with(report::score_prefix)
                          ? answer_on_score(limits[i], asked[i], verdict->found)
                          : ConditionAnswer{limits[i], found, report::judged(found, asked[i])});
  }
  if (const Comparison& main = verdict ? all.back() : all.front(); asked.empty())
    answers.push_back({main.quantity, main, report::judged(main)});
  if (arguments.json)
    tell_programs(compared);
  else
    tell_people(compared, !limits.empty());
  return status_of(answers);
}

void add_compare_options(CLI::App& comparing, CompareArguments& arguments) {
  add_typed(comparing, "sides", arguments.sides, "FIRST SECOND",
            "each is a record, a run's id, a folder of records, a CSV table of runs, or a name "
            "(for the last run with that name, and any repeats of that run)")
      ->required()
      ->expected(2);
  add_typed(
      comparing, "--fail-if", arguments.limits, "LIMIT",
      "a limit on the change from FIRST to SECOND, such as \"joules_for_equal_work>+3%\"; the exit "
      "status is 1 if it is exceeded, and 7 if the runs are inconclusive; may be repeated")
      ->expected(1)
      ->take_all();
  add_job_length(comparing, arguments.job_length);
  comparing.add_flag("--json", arguments.json,
                     "print JSON, for programs; see docs/compare.schema.json");
}

}  // namespace

void add_runs_compare(CLI::App& runs, Chosen& chosen) {
  const auto arguments = std::make_shared<CompareArguments>();
  CLI::App* command =
      runs.add_subcommand("compare",
                          "compare two sets of runs: is the second worse than the first?")
          ->allow_extras(false);
  add_typed(*command, "--records", arguments->records, "DIR",
            "folder of the records (default: $PARAJOULE_RECORDS, else ./records)");
  add_compare_options(*command, *arguments);
  choose(*command, chosen, [arguments] { return compare(*arguments); });
}

}  // namespace parajoule::cli

// What can be decided only once all runs of a report are there: which rows stay, and their series.

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <string_view>

#include <fmt/format.h>

#include "analysis/show/report/page.h"
#include "analysis/show/report/report_input.h"
#include "analysis/show/report/run_point.h"
#include "runs/experiment/keys.h"

namespace parajoule::report {
namespace {

int rank_of(const std::string& label) {
  constexpr std::string_view order[] = {"measured", "modelled", "simulated"};
  return int(std::ranges::find(order, label) - std::begin(order));
}
constexpr int unknown = 3;

/// Slurm's accounting and a log of GPUs tell of one run.
void keep_one_row_of_a_job(ReportInput& input) {
  const JoinedLogs joined = join_logs(input.logs, input.rows);
  for (const std::string& run : joined.of_failed) {
    input.left_out["left out, because it is a log of a job that failed or was stopped"].push_back(
        run);
    std::erase_if(input.profiles,
                  [&](const Profiled& profile) { return profile.run.id == input.logs.at(run).id; });
  }
  for (const std::string& run : joined.ambiguous)
    input
        .lacking
            ["a row of its own, because several jobs of that time can be its job; a log that "
             "has its job's number in its name is put together with it"]
        .push_back(run);
}

/// Different commands of one program are no repeats.
void add_commands(ReportInput& input) {
  std::map<std::string, std::vector<Point*>> measured;  // by series
  const auto command_of = [&](const Point& row) {
    return row.behind.empty() ? input.commands.end() : input.commands.find(row.behind[0]);
  };
  for (Point& row : input.rows)
    if (command_of(row) != input.commands.end()) measured[row.series].push_back(&row);
  for (const auto& [series, rows] : measured) {
    std::vector<Arguments> commands;
    for (const Point* row : rows) commands.push_back(command_of(*row)->second);
    const std::vector<std::string> own = differences(commands);
    for (std::size_t i = 0; i < rows.size(); ++i) rows[i]->variant += own[i];
  }
}

const std::map<std::string, std::string>& settings_behind(const Point& row,
                                                          const ReportInput& input) {
  static const std::map<std::string, std::string> none;
  const auto found = row.behind.empty() ? input.settings.end() : input.settings.find(row.behind[0]);
  return found == input.settings.end() ? none : found->second;
}

/// A record has only the samples that were taken, and slow or lost ranks may skip some. Runs with
/// the same data get the size of the one that took most.
void equalise_data_sets(ReportInput& input) {
  std::map<std::string, std::vector<Point*>> alike;
  for (Point& row : input.rows) {
    if (row.data.empty() || !row.data_set) continue;
    std::string data =
        fmt::format("{} {}", row.devices + row.servers, row.global_batch.value_or(0));
    for (const auto& [key, value] : settings_behind(row, input))
      if (is(key, experiment::Key::length) || key.starts_with(row.data + '.'))
        data += fmt::format("\n{} {}", key, value);
    alike[data].push_back(&row);
  }
  for (const auto& [data, rows] : alike) {
    const auto most = std::ranges::max(rows, {}, &Point::data_set)->data_set;
    for (Point* row : rows) row->data_set = most;
  }
}

/// The settings in which runs of one configuration differ, by series. A method and a target change
/// the configuration themselves, so they are compared over the whole series.
std::map<std::string, std::set<std::string>> differing_keys(const ReportInput& input) {
  std::map<std::string, std::set<std::string>> differ;
  std::map<std::pair<std::string, std::string>, std::string> first;  // values, by scope and key
  for (const Point& row : input.rows) {
    const auto see = [&](const std::string& scope, const std::string& key,
                         const std::string& value) {
      if (first.try_emplace({scope, key}, value).first->second != value)
        differ[row.series].insert(key);
    };
    const std::string configuration = anchor_of(row);
    const auto& settings = settings_behind(row, input);
    for (const auto& [key, value] : settings)
      see(key == "method" || key == "compression" ? row.series : configuration, key, value);
    if (!settings.contains("compression")) see(row.series, "compression", "none");
    see(row.series, "target_error", fmt::to_string(row.target.error.value_or(NAN)));
    see(row.series, "target_loss", fmt::to_string(row.target.loss.value_or(NAN)));
  }
  return differ;
}

/// Runs that nothing tells apart but their settings get series of their own, named after these.
void add_variants(ReportInput& input) {
  auto differ = differing_keys(input);
  for (Point& row : input.rows) {
    const auto& own = settings_behind(row, input);
    std::set<std::string> keys = differ[row.series];
    if (keys.erase("compression") > 0 && own.contains("method")) {
      keys.erase("method");
      row.variant += ", method " + own.at("method");
      if (own.contains("compression") && own.at("compression") != "none")
        row.variant += " with " + own.at("compression");
    }
    for (const std::string& key : keys)
      if (own.contains(key)) row.variant += fmt::format(", {} {}", key, own.at(key));
  }
  for (Point& row : input.rows) row.series += row.variant;
}

/// What is told of a series is told against its first row, which must be of the same hardware.
void keep_hardware_apart(ReportInput& input) {
  std::map<std::string, std::set<std::string>> kinds;
  for (const Point& row : input.rows) kinds[row.series].insert(row.hardware);
  for (Point& row : input.rows)
    if (kinds[row.series].size() > 1 && !row.hardware.empty()) row.series += ", " + row.hardware;
}

/// Removes all but the rows of the runs for whose ids `is_dropped` holds.
void drop_details(ReportInput& input, const std::function<bool(const std::string&)>& is_dropped) {
  const auto of_dropped = [&](const auto& detail) { return is_dropped(detail.run.id); };
  std::erase_if(input.digests, of_dropped);
  std::erase_if(input.incomplete, of_dropped);
  std::erase_if(input.staleness, of_dropped);
  std::erase_if(input.ranks, of_dropped);
  for (const auto& [id, file] : input.incomplete_records)
    if (is_dropped(id)) input.unfinished.erase(record_name(id, file));
}

/// Beside runs the times of a rehearsal would pass for theirs.
void keep_rehearsals_apart(ReportInput& input) {
  const auto rehearsed = [](const Point& row) { return row.label == "simulated"; };
  const bool all_simulated = std::ranges::all_of(input.rows, rehearsed);
  std::set<std::string> simulated;
  for (const SimulatedRun& run : input.simulated) simulated.insert(run.id);
  drop_details(input, [&](const auto& id) { return simulated.contains(id) != all_simulated; });
  if (all_simulated) return;
  input.simulated.clear();
  std::set<std::string> left_out;
  for (const Point& row : input.rows)
    if (rehearsed(row)) left_out.insert(row.behind.front());
  std::erase_if(input.rows, rehearsed);
  if (!left_out.empty())
    input.left_out["left out, because simulated runs need a report of their own"] = {
        left_out.begin(), left_out.end()};
}

void keep_one_label(ReportInput& input) {
  std::string best;
  for (const Point& row : input.rows)
    if (rank_of(row.label) < rank_of(best)) best = row.label;
  if (best.empty()) return;
  std::set<std::string> kept, others;  // runs; one may stand in several series
  for (const Point& row : input.rows)
    if (!row.behind.empty() && row.label == best) kept.insert(row.behind.front());
  std::set<std::string> without;
  std::erase_if(input.rows, [&](Point& row) {
    if (rank_of(row.label) == unknown || row.label == best) return false;
    if (kept.contains(row.behind.front())) return true;
    others.insert(row.behind.front());
    if (!without.insert(row.series + '\n' + row.behind.front()).second) return true;
    if (row.label == "modelled") row.modelled_kwh = row.energy_kwh;
    row.energy_kwh.reset();  // its time is known all the same
    row.label.clear();
    return false;
  });
  for (const std::string& who : others)
    input.lacking[fmt::format("no {} energy", best)].push_back(who);
}

/// A training's repeat without steps leaves its version without a verdict.
void list_runs_without_steps(ReportInput& input) {
  if (input.commands.empty()) return;  // The trainer's records without steps are listed as damaged.
  std::set<std::string> trained;
  for (const RunDigest& run : input.digests)
    if (run.work) trained.insert(run.run.name);
  for (const RunDigest& run : input.digests)
    if (!run.work && trained.contains(run.run.name))
      input.missing.push_back(fmt::format(
          "run {}: it has no steps, unlike others of its name, so their work is not compared",
          run.run.text()));
}

}  // namespace

void complete(ReportInput& input) {
  list_runs_without_steps(input);
  keep_rehearsals_apart(input);
  keep_one_label(input);
  keep_one_row_of_a_job(input);
  equalise_data_sets(input);
  add_commands(input);
  add_variants(input);
  keep_hardware_apart(input);
}

}  // namespace parajoule::report

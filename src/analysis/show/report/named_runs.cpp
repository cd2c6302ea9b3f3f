#include "analysis/show/report/named_runs.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "analysis/show/report/run_point.h"
#include "base/error.h"
#include "metering/store/folder.h"
#include "metering/store/provenance.h"

namespace parajoule::report {
namespace {

std::string setting_or_nothing(const run::RunFacts& run, std::string_view key) {
  const auto found = std::ranges::find(run.settings, key, &store::Setting::key);
  return found == run.settings.end() ? "" : found->value;
}

/// A commit names the code wherever it is checked out. Without one, only the folder tells.
auto code_of(const run::RunFacts& run) {
  const std::string commit = setting_or_nothing(run, store::git_commit_key);
  return std::pair(commit, commit.empty() ? setting_or_nothing(run, store::folder_key) : "");
}

auto command_of(const run::RunFacts& run) {
  const run::Configuration& given = run.configuration;
  return std::tuple(run.header.kind, arguments_in(run.header.command), given.tasks, given.ranks,
                    given.local_batch_size, given.allowed_slowdown_percent,
                    setting_or_nothing(run, "power_cap_watts"),
                    run.is_command() ? std::map<std::string, std::string>() : settings_of(run));
}

/// Returns the other runs with the name of `last`, the oldest first.
std::vector<run::RunFacts> namesakes_of(const run::RunFacts& last, ReportInput& input) {
  const std::filesystem::path folder = last.file.has_parent_path() ? last.file.parent_path() : ".";
  std::vector<run::RunFacts> runs;
  for (const store::RunFile& each : store::one_file_of_each_run(folder, last.header.name)) {
    if (each.id == last.header.id) continue;
    try {
      run::RunFacts facts = run::load_facts(store::run_of_part(each.file));
      if (facts.header.name == last.header.name) runs.push_back(std::move(facts));
    } catch (const base::Error& error) {
      if (error.fault == base::Fault::bug) throw;
      // The file of a node does not tell its run's name, so it may be anybody's.
      if (!store::is_part(each.file)) input.left_out[error.what()];
    }
  }
  std::ranges::reverse(runs);
  return runs;
}

bool has_ended_well(const run::RunFacts& run) {
  return run.standing == store::Standing::done || run.was_stopped;
}

void add_earlier_repeats(const run::RunFacts& last, ReportInput& input) {
  const std::vector<run::RunFacts> runs = namesakes_of(last, input);
  std::set<std::optional<std::string>> continued = {last.configuration.continues};
  for (const run::RunFacts& run : runs) continued.insert(run.configuration.continues);
  const char* other_ending =
      last.was_stopped
          ? "left out, because the last run of this name was interrupted, and it was not"
          : "left out, because it has not finished";
  for (const run::RunFacts& run : runs) {
    if (continued.contains(run.header.id)) continue;  // It counts in its job's last record.
    if (!has_ended_well(last))
      input.left_out["left out, because the last run of this name has not finished"].push_back(
          record_name(run));
    else if (run.was_stopped != last.was_stopped || !has_ended_well(run))
      input.left_out[other_ending].push_back(record_name(run));
    else if (command_of(run) != command_of(last) || code_of(run) != code_of(last))
      input.left_out["left out, because the last run of this name has another command or code"]
          .push_back(record_name(run));
    else
      add_path(run.file, input);
  }
}

}  // namespace

void add_named_runs(const std::filesystem::path& latest, const std::string& word,
                    ReportInput& input) {
  std::optional<run::RunFacts> last;
  try {
    last = run::load_facts(latest);
  } catch (const base::Error& error) {
    if (error.fault == base::Fault::bug) throw;  // Otherwise `add_path` lists the cause.
  }
  if (last && last->header.name == word && word != "last") add_earlier_repeats(*last, input);
  add_path(latest, input);
}

}  // namespace parajoule::report

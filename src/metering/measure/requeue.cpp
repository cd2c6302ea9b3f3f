#include "metering/measure/requeue.h"

#include <algorithm>
#include <array>
#include <set>

#include <fmt/format.h>

#include "base/error.h"
#include "base/parse.h"
#include "base/secrets.h"
#include "metering/measure/job.h"
#include "metering/measure/joined_record.h"
#include "metering/measure/roll_call.h"
#include "metering/store/contents.h"
#include "metering/store/found_run.h"
#include "metering/store/open_record.h"
#include "metering/store/settings.h"

namespace parajoule::measure {
namespace {

using std::filesystem::path;

/// The command waits for a search, so that has a limit.
std::vector<store::RunFile> other_runs(const path& folder, std::string_view name,
                                       const std::string& own_id) {
  constexpr std::size_t most_runs = 2000;
  std::vector<store::RunFile> runs = store::one_file_of_each_run(folder, name);
  std::erase_if(runs, [&](const store::RunFile& run) { return run.id == own_id; });
  runs.resize(std::min(runs.size(), most_runs));
  return runs;
}

/// The order of the runs is wrong if their clocks differ by more than their distance. So the links
/// between those of the last hours decide.
std::optional<store::RunFile> latest_of_name(const path& folder, const std::string& name,
                                             const std::string& own_id) {
  constexpr double clock_error_seconds = 2 * 3600;
  constexpr std::size_t most_compared = 20;
  std::vector<store::RunFile> latest;
  std::set<std::string> continued;
  for (const store::RunFile& run : other_runs(folder, name, own_id)) {
    if (latest.size() == most_compared ||
        (!latest.empty() && run.moment < latest.front().moment - clock_error_seconds))
      break;
    try {
      const store::Reader record(run.file);
      if (record.run().name != name) continue;
      for (const store::Setting& link : record.contents().peek_settings(std::array{continues_key}))
        continued.insert(link.value);
    } catch (const base::Error&) {
      if (!store::NameInFile(name).is_in(run.file)) continue;  // Its name is unknown.
    }
    latest.push_back(run);
  }
  const auto last = std::ranges::find_if(
      latest, [&](const store::RunFile& run) { return !continued.contains(run.id); });
  return last == latest.end() ? std::nullopt : std::optional(*last);
}

/// Readers will look for the run by its id, in the same folder. The beginning of an id is not
/// enough, because it may be the name of a job that has no run yet.
store::RunFile run_named_by(const path& folder, const std::string& word) {
  const std::string id = word == "last"          ? store::id_of(store::last_started_record(folder))
                         : word.ends_with(".db") ? store::id_of(word)
                                                 : word;
  const auto run = store::run_with_id(folder, id);
  if (!run)
    throw base::Error(
        base::Fault::usage,
        fmt::format("no run in the folder '{}' has the name or id '{}'", folder.string(), word));
  return {id, run->is_unmerged ? run->parts.front() : run->file, 0};
}

/// Returns the id that a step of this Slurm job had after so many restarts.
std::string id_of_step(int step, int restarts, const base::Environment& environment) {
  const auto task = task_in([&](std::string_view name) -> std::optional<std::string> {
    if (name == "SLURM_STEP_ID") return std::to_string(step);
    if (name != "SLURM_RESTART_COUNT") return environment(name);
    return restarts > 0 ? std::optional(std::to_string(restarts)) : std::nullopt;
  });
  return task ? record_id_of(*task) : "";
}

/// Slurm counts a requeued job's steps from 0 again (batch_requeue_fini in its job_mgr.c). So each
/// of many nodes can name the previous run of its step, instead of listing the files of all. If a
/// step beside that one had the same command, the script may skip some, and the search decides.
std::optional<std::string> same_step_before(const store::Record::Options& record, int restarts,
                                            const base::Environment& environment) {
  const auto task = task_in(environment);
  const auto step = base::parse_number<std::int16_t>(environment("SLURM_STEP_ID").value_or(""));
  if (!task || !step || task->nodes.value_or(0) <= int(most_nodes_in_detail)) return {};
  const auto same_run = [&](int number) {
    const std::string id = id_of_step(number, restarts - 1, environment);
    const auto run = store::peek_run(record.folder / (id + ".0.db"));
    const bool is_same =
        run && run->id == id && run->name == record.name && run->command == record.command;
    return is_same ? std::optional(id) : std::nullopt;
  };
  const auto id = same_run(*step);
  return id && !same_run(*step + 1) && (*step == 0 || !same_run(*step - 1)) ? id : std::nullopt;
}

}  // namespace

std::optional<std::string> run_before_requeue(const store::Record::Options& record,
                                              const std::string& own_id,
                                              const base::Environment& environment) try {
  constexpr std::array<std::string_view, 4> keys = {"slurm.job_id", "slurm.cluster",
                                                    "slurm.restart_count", continues_key};
  const int restarts =
      base::parse_number<int>(environment("SLURM_RESTART_COUNT").value_or("")).value_or(0);
  if (restarts <= 0 || !environment("SLURM_JOB_ID")) return {};
  std::optional<std::string> found = same_step_before(record, restarts, environment);
  if (found) return found;
  std::pair best(-1, false);  // its restart count, and whether it has the same command
  std::set<std::string> continued;
  for (const store::RunFile& file : other_runs(record.folder, record.name, own_id)) try {
      const store::Reader earlier(file.file);
      if (earlier.run().name != record.name) continue;
      const std::vector<store::Setting> settings = earlier.contents().peek_settings(keys);
      if (store::find(settings, "slurm.job_id") != environment("SLURM_JOB_ID") ||
          store::find(settings, "slurm.cluster") != environment("SLURM_CLUSTER_NAME"))
        continue;
      continued.emplace(store::find(settings, continues_key).value_or(""));
      const std::pair own(store::number_in<int>(settings, "slurm.restart_count").value_or(0),
                          earlier.run().command == record.command);
      if (own.first >= restarts || own <= best || continued.contains(file.id)) continue;
      if (!own.second && earlier.standing() == store::Standing::done) continue;
      std::tie(found, best) = std::tie(file.id, own);
      if (best == std::pair(restarts - 1, true)) break;
    } catch (const base::Error&) {
      // A file that cannot be read cannot be continued either.
    }
  return found;
} catch (const base::Error&) {
  return {};  // The summary warns of a requeued job without an earlier run.
}

EarlierRun run_to_continue(const path& folder, const std::string& wanted,
                           const std::string& own_id) {
  const auto of_name = wanted == "last"
                           ? std::nullopt
                           : latest_of_name(folder, base::without_secrets(wanted), own_id);
  const store::RunFile run = of_name ? *of_name : run_named_by(folder, wanted);
  if (run.id == own_id)
    throw base::Error(base::Fault::usage, fmt::format("'{}' is this run itself", wanted));
  try {
    const store::Reader record(run.file);
    if (record.run().kind != store::Kind::measure)
      throw base::Error(base::Fault::usage, "that is no record of `parajoule measure`");
    if (store::may_be_running(record.standing()))
      return {run.id,
              fmt::format("{} {}", record.last_seconds().count(), run.file.filename().string())};
  } catch (const base::Error& error) {
    // A damaged record stays in the job, whose summary then says what its total lacks.
    if (error.fault == base::Fault::usage) throw;
  }
  return {run.id};
}

std::vector<store::Setting> EarlierRun::settings() const {
  std::vector<store::Setting> all = {{std::string(continues_key), id, "command line"}};
  if (!continued_at.empty()) all.push_back({std::string(continued_at_key), continued_at, "found"});
  return all;
}

// A part is gone once its run has ended and merged itself.
base::Seconds time_after(const std::string& continued_at, const path& earlier) {
  const auto seconds = base::leading_number<double>(continued_at);
  if (!seconds) return base::Seconds(0);
  const path file =
      earlier.parent_path() / path(continued_at.substr(continued_at.find(' ') + 1)).filename();
  std::error_code unknown;
  return open_record(std::filesystem::exists(file, unknown) ? file : earlier).last_seconds() -
         base::Seconds(*seconds);
}

}  // namespace parajoule::measure

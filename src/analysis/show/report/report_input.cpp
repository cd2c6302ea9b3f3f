#include "analysis/show/report/report_input.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <functional>
#include <map>
#include <span>
#include <string_view>

#include <fmt/format.h>

#include "analysis/results/study_csv.h"
#include "analysis/show/report/page.h"
#include "analysis/show/report/ranks.h"
#include "analysis/show/report/reported_run.h"
#include "analysis/show/report/run_point.h"
#include "analysis/show/report/versions.h"
#include "base/error.h"
#include "base/file_kind.h"
#include "base/plain_file.h"
#include "metering/store/batch.h"
#include "metering/store/folder.h"
#include "runs/experiment/keys.h"
#include "runs/study/runs.h"
#include "runs/study/study.h"

namespace parajoule::report {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t most_profiles = 12;
constexpr std::size_t most_named = 5;

/// The series that the run stands in: those of its sweep, else the experiment it is a run of.
std::vector<std::string> series_names(const run::RunFacts& record) {
  return record.sweep.series.value_or(std::vector{record.header.name});
}

/// A record that cannot be read is listed, and the report goes on.
void try_record(const fs::path& file, ReportInput& input,
                const std::function<void(const fs::path&, ReportInput&)>& add) {
  try {
    add(file, input);
  } catch (const base::Error& error) {
    if (error.fault == base::Fault::bug) throw;
    input.left_out[error.what()];
  }
}

/// A sweep runs its configurations in random order; who reads of them looks for 32 before 128.
void put_in_order(std::span<Point> rows) {
  std::ranges::stable_sort(rows, [](const Point& a, const Point& b) {
    const int names = strverscmp(a.series.c_str(), b.series.c_str());
    return names != 0 ? names < 0
                      : std::pair(a.devices, a.global_batch) < std::pair(b.devices, b.global_batch);
  });
}

void add_folder(const fs::path& folder, ReportInput& input) {
  std::set<fs::path> folders = {folder};
  std::error_code failed;
  for (fs::recursive_directory_iterator at(folder, failed), end; !failed && at != end;
       at.increment(failed)) {
    std::error_code gone;
    if (at->path().filename().string().starts_with(store::hidden_name))
      at.disable_recursion_pending();  // an import is at work there, or was interrupted
    else if (at->is_directory(gone))
      folders.insert(at->path());
  }
  if (failed)
    throw base::Error(base::Fault::environment, fmt::format("cannot read the folder '{}': {}",
                                                            folder.string(), failed.message()));
  std::vector<fs::path> files;
  for (const fs::path& each : folders)
    for (const fs::path& file : store::runs_in(each)) files.push_back(file);
  std::ranges::sort(files);
  for (const fs::path& file : files)
    try_record(file, input, [](const fs::path& path, ReportInput& into) {
      const run::RunFacts record = run::load_facts(path);
      const auto& earlier = record.configuration.continues;
      if (!record.is_command() || !earlier || earlier == record.header.id) return;
      if (!record.configuration.overlap ||
          run::earlier_attempts(record, run::Basis::sampled).beside != earlier)
        into.continued.insert(*earlier);
    });
  for (const fs::path& file : files) try_record(file, input, add_record);
}

/// By its ending, or by the entry that every study has.
bool is_study(const fs::path& path, std::string_view text) {
  if (path.extension() == ".toml" || path.extension() == ".TOML") return true;
  return text.contains("\nexperiment = ") || text.contains("\n[experiment]");
}

void add_published_runs(const fs::path& study_file, const study::Published& published,
                        ReportInput& input) {
  results::FromCsv read;
  std::string note = published.note;
  try {
    if (!published.runs.empty()) read = results::read_csv(published.runs, input.notation);
  } catch (const base::Error& error) {
    if (error.fault == base::Fault::bug) throw;
    read.missing = {fmt::format("{}: published.runs: {}", study_file.string(), error.what())};
    note += " The published runs could not be read; the end of the page says why.";
  }
  input.published.push_back({published.source, note, grouped(read.rows)});
  input.missing.insert(input.missing.end(), read.missing.begin(), read.missing.end());
}

void add_study(const fs::path& path, ReportInput& input) {
  const std::size_t before = input.rows.size();
  const study::Study study = study::read_study(path);
  input.studies.push_back(path);
  for (const auto& [method, quantity, than, published] : study.findings)
    input.findings.push_back({method, quantity, than, published});
  const auto records = study::records_of(study.folder);
  if (records.empty())
    input.missing.push_back(
        fmt::format("{0} has no records in '{1}'; make them with: parajoule sweep {0}",
                    path.string(), study.folder.string()));
  if (study.published) add_published_runs(path, *study.published, input);
  for (const fs::path& record : records) try_record(record, input, add_record);
  put_in_order(std::span(input.rows).subspan(before));
}

/// Also those that are in no row: a planned run may have been interrupted and resumed.
void keep_for_predictions(const run::RunFacts& record, ReportInput& input) {
  if (record.standing != store::Standing::done) return;
  const auto [id, kind] = std::pair(record.header.id, record.header.kind);
  if (kind == store::Kind::rehearsal && !record.is_of_trainer())
    input.rehearsals.emplace(id, record.file);
  if (kind != store::Kind::run && kind != store::Kind::measure) return;
  if (kind == store::Kind::run) input.trainings.emplace(id, record.file);
  if (!record.configuration.prediction.empty()) input.planned.emplace(id, record.file);
}

bool is_ours(const run::RunFacts& record) { return record.is_of_trainer() || record.is_program(); }

/// Whether a run is in no row, and why.
bool is_left_out(const run::RunFacts& record, ReportInput& input) {
  const std::string who = record_name(record);
  if (input.generations.contains(who) || input.continued.contains(record.header.id)) return true;
  const store::Standing standing = record.standing;
  const auto& imported = record.imported;
  if (imported && !record.trace && (standing == store::Standing::done || imported->is_of_scheduler))
    input.logs[who] = log_of(record, imported->length);
  const run::Configuration& configuration = record.configuration;
  std::string why;
  if (standing != store::Standing::done || record.was_stopped) {
    input.running += standing == store::Standing::running;
    if (record.is_of_trainer())
      input.unfinished[who] =
          configuration.method.empty() ? record.header.name : configuration.method;
    why = fmt::format("{}, so it is left out", record.is_command() && record.was_stopped
                                                   ? "interrupted"
                                                   : store::word_for(standing));
    if (is_ours(record)) {
      input.incomplete_records.emplace(record.header.id, record.file);
      why += " of means and comparisons";
    }
  } else if (configuration.continues && !configuration.is_elastic && !record.is_command()) {
    input.incomplete_records.emplace(record.header.id, record.file);
    why = "resumed from an earlier record, so it is left out of means and comparisons";
  } else if (!input.counted
                  .insert(imported && imported->identity ? *imported->identity : record.header.id)
                  .second) {
    why = "given more than once, but counted once";
  } else if (series_names(record).empty()) {
    why = "left out, because the study file now has other settings";
  }
  if (!why.empty()) input.left_out[why].push_back(who);
  return !why.empty();
}

/// Takes the earlier records of a job off all lists, because they count in its last one.
void forget_earlier_records(const run::Job& job, ReportInput& input) {
  for (const run::JobRecord& record : std::span(job.records).first(job.records.size() - 1)) {
    const std::string who = record_name(record.id, record.file);
    input.generations.insert(who);
    input.unfinished.erase(who);
    input.incomplete_records.erase(record.id);
    std::erase_if(input.incomplete, [&](const RunDigest& run) { return run.run.id == record.id; });
    forget(who, input.left_out);
  }
}

/// Keeps what tells the run from others, and returns what its repeats have in common.
std::string keep_configuration(const run::Run& record, Point point, ReportInput& input) {
  if (!point.data.empty())
    point.data_set.reset();  // the settings say it, and repeats may skip samples
  std::string configuration = anchor_of(point);
  const std::string& who = point.behind.front();
  if (record.is_command())
    for (const auto& [key, text] : input.commands[who] = arguments_of(record))
      configuration += '\n' + text;
  else
    for (const auto& [key, value] : input.settings[who] = settings_of(record))
      configuration += '\n' + key + ' ' + value;
  return configuration;
}

void list_what_it_lacks(const ReportedRun& run, ReportInput& input) {
  const run::Run& record = run.last;
  const auto lacks = [&](const std::string& what) {
    input.lacking[what].push_back(record_name(record));
  };
  // Commands, and what other tools log, need not use any devices.
  const bool without =
      record.is_command() || (record.imported && !record.imported->is_of_scheduler);
  if (!run.point.device_hours && (run.point.devices > 0 || !without))
    lacks(run.point.devices == 0 ? "the record does not say how many GPUs or ranks took part"
                                 : "duration unknown, so no device hours");
  if (record.imported && record.imported->doubt) lacks(*record.imported->doubt);
  if (run.rows.empty() && record.trace) return;
  if (run.rows.empty()) return lacks("no energy");
  for (const run::JobRecord& part : record.job.records)
    if (!part.missing_nodes.empty())
      lacks("its energy is too low, because it lacks " + part.missing_nodes);
  for (const std::string& device : run.rows.front().partial_devices)
    if (device != record.missing_nodes)
      lacks(fmt::format("its energy is too low, because {} was not metered all the time", device));
}

/// Keeps what a page shows only of the first run of a configuration.
void keep_first_run(ReportedRun& run, ReportInput& input) {
  run::Run& loaded = run.last;
  if (!loaded.simulation && input.profiles.size() < most_profiles)
    if (auto profile = run.profile()) input.profiles.push_back(std::move(*profile));
  if (!loaded.trainer.staleness.empty())
    input.staleness.push_back({run.digest.run, loaded.trainer.staleness});
  const auto has_detail = [&](const RunDigest& digest) {
    return digest.detail && digest.detail->simulation.has_value() == loaded.simulation.has_value();
  };
  if (std::size_t(std::ranges::count_if(input.digests, has_detail)) >= most_versions) return;
  for (run::Node& node : loaded.nodes)
    for (energy::Series& series : node.series) series.rows = std::vector<energy::Row>();
  run.digest.detail = std::make_shared<const run::Run>(std::move(loaded));
}

/// The `mark` follows the name of an incomplete run, and keeps it apart from finished ones.
void keep_run(ReportedRun run, ReportInput& input, const std::string& mark = "") {
  const run::Run& loaded = run.last;
  const std::string who = record_name(loaded);
  const std::vector<std::string> series = series_names(loaded);
  const bool has_digest = is_ours(loaded);
  if (!loaded.imported && loaded.standing == store::Standing::done)
    input.logs[who] = log_of(loaded, loaded.whole.span.end);
  list_what_it_lacks(run, input);
  for (RunRanks& generation : run.ranks)
    if (!generation.ranks.empty()) input.ranks.push_back(std::move(generation));
  if (auto saved = saved_run(loaded)) input.saved.push_back(std::move(*saved));
  for (const auto& [rank, bytes] : loaded.trainer.gpu_peak_bytes) {
    double& most = input.gpu_peak_bytes[who];
    most = std::max(most, double(bytes));
  }
  RunDigest& digest = run.digest;
  const bool is_incomplete = !digest.incomplete.empty();
  digest.configuration = keep_configuration(loaded, run.point, input) + mark;
  digest.first = input.configurations.insert(digest.configuration).second;
  if (digest.first) keep_first_run(run, input);
  if (has_digest) input.digests.push_back(std::move(digest));
  if (run.rows.empty()) run.rows.push_back(run.point);
  for (const std::string& name : series)
    for (Point row : run.rows) {
      row.series = name + mark;
      row.is_incomplete = is_incomplete;
      if (is_incomplete) row.epochs = row.data_set = std::nullopt;
      input.rows.push_back(std::move(row));
    }
}

std::string why_incomplete(const run::Run& run) {
  if (run.standing == store::Standing::done && !run.was_stopped) return "resumed";
  if (run.simulation && run.has_diverged) return "diverged";
  if (store::may_be_running(run.standing)) return std::string(store::word_for(run.standing));
  return run.standing == store::Standing::failed && !run.command.signal && !run.was_stopped
             ? "failed"
             : "interrupted";
}

/// A long training is sampled by stopping it.
bool is_sample(const RunDigest& run) { return run.was_stopped && run.steps > 0; }

/// Whether there are two versions of a training, of which one or both have not finished. Each of
/// these has a name of its own, and is one run or repeated samples.
bool has_incomplete_version(const ReportInput& input) {
  std::map<std::string, int> runs_by_name;
  for (const RunDigest& run : input.incomplete) ++runs_by_name[run.run.name];
  const auto is_of_a_version = [&](const RunDigest& run) {
    return run.steps > 0 && (is_sample(run) || runs_by_name[run.run.name] == 1);
  };
  return runs_by_name.size() + input.configurations.size() == 2 &&
         std::ranges::all_of(input.incomplete, is_of_a_version) &&
         std::ranges::all_of(input.rows, &Point::has_steps) &&
         (input.rows.empty() ||
          (!input.digests.empty() && !runs_by_name.contains(input.digests.front().run.name)));
}

void read_incomplete_runs(ReportInput& input) {
  // The last record of a job comes first, so that its earlier ones are loaded only once.
  std::vector<fs::path> files = by_start(input.incomplete_records);
  std::ranges::reverse(files);
  const auto simulated_before = std::ssize(input.simulated);
  for (const fs::path& file : files)
    try_record(file, input, [](const fs::path& path, ReportInput& into) {
      const run::RunFacts facts = run::load_facts(path);
      if (!facts.simulation && into.generations.contains(record_name(facts))) return;
      ReportedRun run = reported_run(path);
      if (run.last.simulation && series_names(run.last).empty()) return;
      if (run.last.simulation)
        into.simulated.push_back(simulated_run(run.last, settings_of(run.last)));
      if (into.generations.contains(record_name(run.last))) return;
      forget_earlier_records(run.last.job, into);
      run.digest.incomplete = why_incomplete(run.last);
      run.digest.was_stopped = run.last.was_stopped;
      into.incomplete.push_back(std::move(run.digest));
    });
  std::reverse(input.simulated.begin() + simulated_before, input.simulated.end());
  std::ranges::reverse(input.incomplete);
}

/// Unless runs of one name `are_repeats`, their ids keep them apart.
void give_rows_to_incomplete_runs(ReportInput& input, bool are_repeats) {
  for (const RunDigest& digest : input.incomplete)
    try_record(input.incomplete_records.at(digest.run.id), input,
               [&](const fs::path& path, ReportInput& into) {
                 ReportedRun run = reported_run(path);
                 if (series_names(run.last).empty()) return;
                 const std::string who = record_name(run.last);
                 run.digest.incomplete = digest.incomplete;
                 keep_run(std::move(run), into,
                          fmt::format(" ({}{})", digest.incomplete,
                                      are_repeats ? "" : " " + digest.run.id));
                 forget(who, into.left_out);
                 into.unfinished.erase(who);
               });
}

}  // namespace

std::map<std::string, std::string> settings_of(const run::RunFacts& record) {
  constexpr std::string_view told[] = {"default", "recipe",       "config.json",
                                       "file",    "command line", "given"};
  const auto apart = [](const std::string& key) {
    using experiment::Key;
    return key == "seed" || is(key, Key::label) || (is(key, Key::column) && !is(key, Key::result));
  };
  std::map<std::string, std::string> settings;
  for (const store::Setting& setting : record.settings)
    if ((std::ranges::find(told, setting.origin) != std::end(told) && !apart(setting.key)) ||
        (setting.origin == "rehearsal" && setting.key == "model"))
      settings[setting.key] = setting.value;
    else if (setting.key == "loader_threads")
      settings[setting.key] = "by cores";  // The number changes with the ranks of a series.
  if (record.simulation)
    settings["simulation.profile"] = record.simulation->profile.value_or("none");
  return settings;
}

void add_record(const fs::path& file, ReportInput& input) {
  const run::RunFacts record = run::load_facts(file);
  keep_for_predictions(record, input);
  if (is_left_out(record, input)) return;
  ReportedRun run = reported_run(file);
  if (record.simulation) input.simulated.push_back(simulated_run(run.last, settings_of(record)));
  forget_earlier_records(run.last.job, input);
  if (const auto& missing = run.last.job.missing)
    input
        .left_out[fmt::format(
            "left out, because its earlier record {} cannot be read in its folder", *missing)]
        .push_back(record_name(record));
  else
    keep_run(std::move(run), input);
}

void add_incomplete_runs(ReportInput& input) {
  read_incomplete_runs(input);
  std::set<std::string> sampled;
  for (const RunDigest& run : input.incomplete)
    if (is_sample(run)) sampled.insert(run.run.name);
  // A run that was stopped before its first step stays among those left out.
  std::erase_if(input.incomplete, [&](const RunDigest& run) {
    return run.was_stopped && run.steps <= 0 && sampled.contains(run.run.name);
  });
  const bool are_versions = has_incomplete_version(input);
  if (input.rows.empty() || are_versions)
    give_rows_to_incomplete_runs(input, are_versions || input.incomplete.size() == 1);
}

void add_samples(ReportInput& input) {
  if (!input.rows.empty()) return;
  read_incomplete_runs(input);
  std::erase_if(input.incomplete, std::not_fn(is_sample));
  give_rows_to_incomplete_runs(input, true);
}

void add_path(const fs::path& path, ReportInput& input) {
  std::error_code failed;
  if (fs::is_directory(path, failed)) return add_folder(path, input);
  if (!fs::exists(path, failed) && store::parts_of(path).empty())
    throw base::Error(base::Fault::input,
                      fmt::format("'{}' does not exist: give studies (.toml), records (.db), "
                                  "folders of records or CSV files of runs",
                                  path.string()));
  if (path.extension() == ".db" || base::file_kind(path) == base::FileKind::sqlite)
    return try_record(store::run_of_part(path), input, add_record);
  constexpr std::size_t most_bytes = 1 << 30;
  const std::string bytes = base::plain_text(path, most_bytes);
  if (is_study(path, bytes)) return add_study(path, input);
  if (!input.counted.insert(fs::weakly_canonical(path, failed)).second) return;
  results::FromCsv read = results::read_csv(bytes, path.filename().string(), input.notation);
  input.rows.insert(input.rows.end(), read.rows.begin(), read.rows.end());
  input.missing.insert(input.missing.end(), read.missing.begin(), read.missing.end());
}

std::vector<fs::path> by_start(const ReportInput::Records& records) {
  std::vector<fs::path> paths;
  for (const auto& [id, path] : records) paths.push_back(path);
  std::ranges::sort(paths, {}, [](const auto& path) { return path.filename(); });
  return paths;
}

void forget(const std::string& record, ReportInput::Causes& causes) {
  for (auto cause = causes.begin(); cause != causes.end();)
    cause = std::erase(cause->second, record) > 0 && cause->second.empty() ? causes.erase(cause)
                                                                           : std::next(cause);
}

std::vector<std::string> told(const ReportInput::Causes& causes) {
  std::vector<std::string> lines;
  for (const auto& [cause, runs] : causes) {
    if (runs.size() < 2) {
      lines.push_back(runs.empty() ? cause : "run " + runs.front() + ": " + cause);
      continue;
    }
    std::string line = fmt::format("{} runs: {}: ", runs.size(), cause);
    for (std::size_t i = 0; i < std::min(runs.size(), most_named); ++i)
      line += (i == 0 ? "" : ", ") + runs[i];
    if (runs.size() > most_named) line += " ...";
    lines.push_back(std::move(line));
  }
  return lines;
}

}  // namespace parajoule::report

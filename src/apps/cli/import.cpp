// parajoule import: files of other tools as records, with both energies beside each other.

#include <algorithm>
#include <functional>
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <unistd.h>

#include "analysis/importers/formats.h"
#include "analysis/importers/keep.h"
#include "analysis/importers/old_run.h"
#include "analysis/importers/reading_sink.h"
#include "analysis/importers/traces.h"
#include "analysis/show/summary/beside.h"
#include "analysis/show/summary/energy_text.h"
#include "analysis/show/summary/trace_text.h"
#include "apps/cli/commands.h"
#include "apps/cli/notation.h"
#include "base/error.h"
#include "base/nearest.h"
#include "base/shell.h"
#include "base/tables/time_zone.h"
#include "base/text.h"
#include "metering/store/file_name.h"
#include "metering/store/folder.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/number_range.h"
#include "runs/terminal/progress.h"

namespace parajoule::cli {
namespace {

constexpr std::size_t most_told = 5;    // lines of a file that could not be read
constexpr std::size_t most_shown = 20;  // runs of a file

struct ImportArguments {
  std::vector<std::string> files;
  std::string records;
  std::string profile;
  std::string zone;  ///< empty: UTC, which is said
  std::optional<std::size_t> nodes;
  NotationArguments notation;
};

/// Returns 0 for a zone's name, which the readers get with the notation.
double zone_in(const std::string& text) {
  if (const auto zone = importers::zone_of(text)) return *zone;
  if (text.empty() || tables::TimeZone::is_listed(text)) return 0;
  throw base::Error(
      base::Fault::usage,
      fmt::format("--zone '{}' is not a time zone; write UTC, +01:00 or Europe/Berlin", text));
}

void require_profile(const std::string& profile) {
  std::vector<std::string_view> names;
  for (const importers::Format& format : importers::formats()) names.push_back(format.name);
  names.emplace_back("log");
  if (profile.empty() || std::ranges::find(names, profile) != names.end()) return;
  throw base::Error(base::Fault::usage,
                    fmt::format("no profile '{}'{}", profile, base::hint(profile, names)));
}

/// To standard error: the first remarks about the whole file, and the first about its lines.
void tell_bad(const std::string& file, const std::vector<importers::BadLine>& bad) {
  std::size_t remarks = 0, lines = 0;
  for (const importers::BadLine& each : bad)
    if (++(each.line == 0 ? remarks : lines) <= most_told)
      std::cerr << fmt::format(
          "parajoule: {}\n", base::one_line(each.line == 0 ? fmt::format("{}: {}", file, each.what)
                                                           : fmt::format("{}, line {}: {}", file,
                                                                         each.line, each.what)));
  const std::size_t more = bad.size() - std::min(remarks, most_told) - std::min(lines, most_told);
  if (more > 0)
    std::cerr << fmt::format("parajoule: {}: the record of its first run has {} more remark{}\n",
                             base::one_line(file), more, more == 1 ? "" : "s");
}

/// The first lines about a file say what became of it, and of each of its rows.
void tell_balance(const std::string& file, const importers::Imported& imported,
                  std::string_view outcome) {
  const std::size_t rows = imported.used_rows + imported.left_out_rows;
  std::string balance;
  if (imported.left_out_rows > 0)
    balance = fmt::format("; {} of {} rows left out", imported.left_out_rows, rows);
  else if (rows > 0)
    balance = fmt::format("; {} row{}, none left out", rows, rows == 1 ? "" : "s");
  std::cout << fmt::format("{}: {}, {}{}\n", base::one_line(file), imported.format->what, outcome,
                           balance);
  tell_bad(file, imported.file.bad);
}

/// What is shown of the records of a file.
struct ImportedRuns {
  std::vector<std::string> doubts = {};
  std::string energies = {};
};

/// A total has a reading at each end of its run, and only a series of samples can have gaps.
bool has_samples(const importers::OldRun& run) {
  return run.readings.size() > 2 * run.sources.size();
}

/// A line for each of the first of many runs. If they may have gaps, all are searched for doubts.
ImportedRuns many_runs(const std::vector<std::filesystem::path>& records, bool may_have_gaps) {
  ImportedRuns shown;
  terminal::Table table({{.heading = "run", .most = 8},
                         {.heading = "name", .most = 30},
                         {.heading = "theirs", .align = terminal::Table::Align::right},
                         {.heading = "ours", .align = terminal::Table::Align::right},
                         {.heading = ""},
                         {.heading = "difference", .align = terminal::Table::Align::right}});
  bool has_difference = false;
  for (std::size_t i = 0; i < records.size() && (i < most_shown || may_have_gaps); ++i) {
    const run::Run run = run::load_run(records[i]);
    for (const std::string& doubt : summary::import_doubts(run))
      shown.doubts.push_back(fmt::format("{} ({}): {}", run.header.name, run.header.id, doubt));
    if (i >= most_shown) continue;
    for (const summary::Beside& row : summary::beside(run)) {
      if (row.what != "whole run") continue;
      const auto difference = row.difference();
      has_difference |= row.differs();
      table.add({run.header.id, run.header.name,
                 row.theirs ? summary::joules_text(*row.theirs) : "-",
                 row.ours ? summary::joules_text(*row.ours) : "-", std::string(row.label),
                 difference ? fmt::format("{:+.4f} %", 100 * *difference) : "-"});
    }
  }
  std::string more;
  if (records.size() > most_shown)
    more =
        fmt::format("and {} more: `parajoule runs list` shows all\n", records.size() - most_shown);
  shown.energies =
      table.text(terminal::look_of(STDOUT_FILENO)) + more +
      summary::definitions_text(run::load_facts(records.front()).imported.value(), has_difference);
  return shown;
}

/// The energies of a single one.
ImportedRuns single_run(const std::filesystem::path& file) {
  const run::Run run = run::load_run(file);
  return {summary::import_doubts(run),
          fmt::format("run {} ({}): {}\n", base::one_line(run.header.name), run.header.id,
                      file.string()) +
              summary::beside_text(run, terminal::look_of(STDOUT_FILENO))};
}

/// Prints the first of `remarks`, and how many more there are.
void tell_first(const std::vector<std::string>& remarks, std::string_view prefix) {
  for (std::size_t i = 0; i < std::min(remarks.size(), most_told); ++i)
    std::cout << summary::indented(base::one_line(std::string(prefix) + remarks[i]));
  if (remarks.size() > most_told)
    std::cout << fmt::format("and {} more remarks: `parajoule runs show` has those of each run\n",
                             remarks.size() - most_told);
}

/// What else a reader of the numbers should know, beside the `doubts`.
std::vector<std::string> other_warnings(const std::vector<importers::OldRun>& runs,
                                        const std::vector<std::string>& doubts) {
  std::vector<std::string> warnings;
  for (const importers::OldRun& run : runs)
    for (const store::Note& note : run.notes) {
      const auto has_it = [&](const std::string& doubt) {
        return doubt.find(note.text) != std::string::npos;
      };
      if (note.severity == store::Severity::warning && std::ranges::none_of(doubts, has_it))
        warnings.push_back(fmt::format("{}: {}", run.name, note.text));
    }
  return warnings;
}

/// The run of a job's traces, with the argument that led to it.
struct TracedRun {
  std::string argument;
  importers::Imported imported;
};

void read_traces(const std::vector<std::filesystem::path>& files, const std::string& argument,
                 std::vector<TracedRun>& runs) {
  std::vector<std::string> left_out;
  const auto tell_left_out = [&] {
    for (const std::string& problem : left_out)
      std::cerr << fmt::format("parajoule: left out: {}\n", base::one_line(problem));
  };
  try {
    terminal::Progress progress(terminal::standard_error(), "reading",
                                importers::size_of_traces(files));
    for (importers::Imported& imported : importers::read_traces(
             files, [&](std::int64_t done) { progress.advance_to(done); },
             [&](const std::string& problem) { left_out.push_back(problem); }))
      runs.push_back({argument, std::move(imported)});
  } catch (const base::Error&) {
    tell_left_out();
    throw;
  }
  tell_left_out();
}

void read_folder(const std::string& folder, const ImportArguments& arguments,
                 std::vector<TracedRun>& runs) {
  read_traces(importers::traces_in(folder), folder, runs);
  for (const std::filesystem::path& log : importers::logs_in(folder)) {
    const auto is_this_log = [&](const std::string& file) {
      std::error_code unknown;
      return std::filesystem::equivalent(file, log, unknown);
    };
    if (std::ranges::none_of(arguments.files, is_this_log))
      std::cerr << fmt::format(
          "parajoule: left out: '{}'; a folder gives only its traces, so name this log too\n",
          base::one_line(log.string()));
  }
}

/// Returns its record.
std::filesystem::path keep_traced_run(const TracedRun& traced, const ImportArguments& arguments,
                                      importers::Keeper& keeper) {
  const importers::Kept kept = keeper.keep(traced.imported, traced.argument);
  std::filesystem::path file = kept.records.empty() ? kept.earlier : kept.records.front();
  const run::Run run = run::load_run(file);
  std::cout << fmt::format("run {} ({}): {}{}\n", base::one_line(run.header.name), run.header.id,
                           traced.imported.format->what,
                           kept.records.empty() ? ", imported before" : "");
  tell_first(kept.warnings, "warning: ");
  if (run.trace && run.training)
    std::cout << summary::trace_verdict_text(run, summary::most_columns);
  const std::string name =
      arguments.records.empty() ? run.header.id : base::shell_command({file.string()});
  std::cout << fmt::format("details: parajoule runs show {0}; a page: parajoule report {0}\n",
                           base::one_line(name));
  return file;
}

/// Returns whether the log covers a trace, which then has its readings.
bool give_log_to_traces(const std::string& file, const importers::Imported& log,
                        std::vector<TracedRun>& traces) {
  std::vector<std::string> refusals;
  for (TracedRun& traced : traces)
    for (const importers::OldRun& run : log.file.runs)
      if (auto refusal = importers::add_meter_log(run, traced.imported.file.runs.front()))
        refusals.push_back(std::move(*refusal));
  if (refusals.size() < traces.size() * log.file.runs.size()) return true;
  if (!refusals.empty())
    std::cerr << fmt::format(
        "parajoule: {} gives no energy to a trace, and is imported by itself: {}{}\n",
        base::one_line(file), refusals.front(),
        log.zone_used ? " (if its times are off, check --zone)" : "");
  return false;
}

/// A long log keeps each of its readings during the traces, and for a minute around them.
importers::ReadOptions read_options(const ImportArguments& arguments,
                                    const std::vector<TracedRun>& traces) {
  constexpr base::Seconds margin{60};
  importers::ReadOptions options{.notation = notation_of(arguments.notation),
                                 .nodes = arguments.nodes};
  options.notation.zone = arguments.zone;
  for (const TracedRun& traced : traces) {
    const importers::OldRun& run = traced.imported.file.runs.front();
    const base::Seconds start(store::seconds_of_utc(importers::start_of(run)));
    const base::Seconds length = std::ranges::max(run.steps, {}, &store::Step::seconds).seconds;
    options.exact_spans.push_back({start - margin, start + length + margin});
  }
  return options;
}

void tell_earlier_records(const std::string& file, const importers::Imported& imported,
                          const importers::Kept& kept) {
  std::error_code unknown;
  const bool is_other_file = kept.there > 0 && kept.earlier_log != file &&
                             !std::filesystem::equivalent(file, kept.earlier_log, unknown);
  const importers::OldRun& run = imported.file.runs.front();
  const bool may_be_other_node = is_other_file && kept.warnings.empty() && run.id_key.empty() &&
                                 run.name == std::filesystem::path(file).stem();
  if (kept.there > 0)
    std::cout << summary::indented(base::one_line(
        fmt::format("{} run(s) of it had been imported before{}{}", kept.there,
                    is_other_file ? fmt::format(", from '{}'", kept.earlier_log) : "",
                    may_be_other_node ? "; if this is another node's log, rename it" : "")));
  if (kept.replaced > 0)
    std::cout << summary::indented(
        fmt::format("{} of them replaced earlier records: the file has grown since, is read "
                    "otherwise by now, or has other options",
                    kept.replaced));
  tell_first(kept.warnings, "warning: ");
}

/// All that may be missing from the energies comes before them.
void tell_records(const importers::Imported& imported,
                  const std::vector<std::filesystem::path>& records,
                  const ImportArguments& arguments) {
  const ImportedRuns shown =
      records.size() > 1 ? many_runs(records, std::ranges::any_of(imported.file.runs, has_samples))
                         : single_run(records.front());
  tell_first(shown.doubts, "warning: ");
  tell_first(other_warnings(imported.file.runs, shown.doubts), "");
  if (const auto window = importers::setting_of(imported.file.runs.front(), importers::window_key);
      !window.empty())
    std::cout << fmt::format("the log is long, so its record has means over up to {} s\n", window);
  if (imported.zone_used && arguments.zone.empty())
    std::cout << "times without a time zone were read as UTC; --zone +01:00 sets another\n";
  std::cout << shown.energies;
}

void import_file(const std::string& file, const ImportArguments& arguments,
                 importers::Keeper& keeper, std::vector<TracedRun>& traces) {
  const importers::Imported imported = importers::read(
      std::filesystem::path(file), zone_in(arguments.zone), read_options(arguments, traces));
  if (!arguments.profile.empty() && arguments.profile != imported.format->name)
    throw base::Error(
        base::Fault::usage,
        fmt::format(
            "--profile {} does not fit this file: '{}' is {}; leave it out or use --profile {}",
            arguments.profile, file, imported.format->what, imported.format->name));
  // In the wrong zone, a long log would give a trace the energy of another hour.
  if (!traces.empty() && imported.zone_used && arguments.zone.empty() &&
      std::ranges::any_of(imported.file.runs, has_samples))
    throw base::Error(base::Fault::usage,
                      fmt::format("{}: its times have no zone, so they cannot be matched with a "
                                  "trace: add one such as --zone +01:00, or --zone UTC",
                                  file));
  if (give_log_to_traces(file, imported, traces))
    return tell_balance(file, imported, "kept only for the time of the traces");
  importers::Kept kept;
  {
    terminal::Progress progress(terminal::standard_error(), "importing",
                                std::ssize(imported.file.runs), terminal::Progress::Unit::runs);
    kept = keeper.keep(imported, file,
                       [&](std::size_t done) { progress.advance_to(std::int64_t(done)); });
  }
  tell_balance(file, imported, fmt::format("{} run(s)", kept.records.size()));
  tell_earlier_records(file, imported, kept);
  if (!kept.records.empty()) tell_records(imported, kept.records, arguments);
}

/// A bad input keeps no other from being imported, so it only sets `status`.
void try_input(const std::function<void()>& work, int& status) {
  try {
    work();
  } catch (const base::Error& error) {
    if (launch::status_of(error.fault) != launch::wrong_usage) throw;
    std::cout << std::flush;
    std::cerr << fmt::format("parajoule: {}\n", base::one_line(error.what())) << std::flush;
    status = launch::wrong_usage;
  }
}

/// The traces of each folder belong together, and so do all that are named one by one.
int import_files(const ImportArguments& arguments) {
  require_profile(arguments.profile);
  zone_in(arguments.zone);  // or each file would tell what is wrong with it
  notation_of(arguments.notation);
  importers::Keeper keeper({.folder = store::records_folder(arguments.records),
                            .version = PARAJOULE_VERSION,
                            .profile = arguments.profile,
                            .zone = arguments.zone});
  int status = launch::done;
  std::vector<TracedRun> traced;
  std::vector<std::filesystem::path> traces;
  std::vector<std::string> logs;
  for (const std::string& file : arguments.files) {
    if (std::error_code unknown; std::filesystem::is_directory(file, unknown))
      try_input([&] { read_folder(file, arguments, traced); }, status);
    else if (importers::is_trace(file))
      traces.emplace_back(file);
    else
      logs.push_back(file);
  }
  if (!traces.empty()) try_input([&] { read_traces(traces, traces.front(), traced); }, status);
  if (!traced.empty() && !arguments.profile.empty())
    throw base::Error(base::Fault::usage, "--profile does not apply to traces; leave it out");
  for (const std::string& file : logs)
    try_input([&] { import_file(file, arguments, keeper, traced); }, status);
  std::filesystem::path last_record;
  for (const TracedRun& run : traced) last_record = keep_traced_run(run, arguments, keeper);
  if (!traced.empty()) store::mark_as_last(last_record);
  return status;
}

}  // namespace

void add_import(CLI::App& app, Chosen& chosen) {
  const auto arguments = std::make_shared<ImportArguments>();
  CLI::App* command = app.add_subcommand(
      "import", "diagnose traces of PyTorch's profiler, or import other tools' logs");
  add_typed(*command, "files", arguments->files, "FILE...",
            "traces, or their folder; logs of perun, nvidia-smi, Zeus, CodeCarbon, sacct or "
            "MLPerf; a plain log of power; CSV of runs")
      ->required();
  add_typed(*command, "--records", arguments->records, "DIR",
            "folder of the records (default: $PARAJOULE_RECORDS, else ./records)");
  add_typed(*command, "--profile", arguments->profile, "TOOL",
            "make reports use the energy as the tool that wrote the file defines it, instead of "
            "Parajoule's definition; TOOL is perun, nvidia-smi, zeus ...");
  add_typed(
      *command, "--zone", arguments->zone, "ZONE",
      "time zone of files that do not name one, such as Europe/Berlin or +01:00 (default: UTC)");
  add_typed(*command, "--nodes", arguments->nodes, "N",
            "number of nodes in a log of nvidia-smi that names neither hosts nor UUIDs")
      ->check(terminal::within(1, 64));
  add_columns_option(*command, arguments->notation);
  add_notation(*command, arguments->notation);
  choose(*command, chosen, [arguments] { return import_files(*arguments); });
}

}  // namespace parajoule::cli

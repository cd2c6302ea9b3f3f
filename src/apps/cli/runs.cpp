// parajoule runs: lists, shows, exports, merges and recomputes the records of runs.

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "analysis/show/exports/measure_fields.h"
#include "analysis/show/summary/energy_text.h"
#include "analysis/show/summary/run_text.h"
#include "analysis/show/summary/told.h"
#include "apps/cli/commands.h"
#include "apps/cli/notation.h"
#include "apps/cli/runs_compare.h"
#include "apps/cli/runs_export.h"
#include "apps/cli/runs_list.h"
#include "apps/cli/runs_watch.h"
#include "base/error.h"
#include "base/nearest.h"
#include "base/shell.h"
#include "base/text.h"
#include "metering/measure/join.h"
#include "metering/measure/joined_record.h"
#include "metering/measure/merge.h"
#include "metering/store/folder.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/json_output.h"
#include "runs/terminal/live.h"
#include "runs/terminal/number_range.h"
#include "runs/terminal/output_file.h"
#include "runs/terminal/table.h"

namespace parajoule::cli {
namespace {

using std::filesystem::path;

struct Arguments {
  std::string records;
  std::string run = "last";
  bool json = false;
  store::Provenance provenance = store::Provenance::hidden;
  std::vector<std::string> files;
  std::string wall;
  NotationArguments notation;
  int node = 0;
  ListOptions listing;
  ExportOptions exporting;
  WatchOptions watch;
};

/// Of the terminal that is written to.
std::size_t own_columns() {
  return terminal::standard_output().columns().value_or(summary::most_columns);
}

int list(const Arguments& arguments) {
  list_runs(arguments.records, arguments.listing, own_columns());
  return launch::done;
}

int print_run(const path& file) {
  std::cout << summary::run_text(file, terminal::look_of(STDOUT_FILENO), own_columns());
  return launch::done;
}

/// Also keeps in the record what was printed of its energy.
int print_changed_run(const path& file) {
  print_run(file);
  if (const std::string why = summary::keep_told(file); !why.empty())
    throw base::Error(base::Fault::environment, why);
  return launch::done;
}

int show(const Arguments& arguments) {
  const path file = named_record(arguments.records, arguments.run);
  if (!arguments.json) return print_run(file);
  std::cout << exports::run_json(run::load_job(file), arguments.provenance);
  return launch::done;
}

int show_live(const Arguments& arguments) {
  watch_run(named_record(arguments.records, arguments.run), arguments.watch);
  return launch::done;
}

int export_named_run(const Arguments& arguments) {
  export_run([&] { return named_record(arguments.records, arguments.run); }, arguments.exporting);
  return launch::done;
}

int merge_records(const Arguments& arguments) {
  std::vector<path> files;
  std::set<std::pair<dev_t, ino_t>> named;
  for (const std::string& word : arguments.files) {
    files.push_back(std::filesystem::exists(word) ? path(word)
                                                  : named_record(arguments.records, word));
    if (struct stat status{}; stat(files.back().c_str(), &status) == 0 &&
                              !named.emplace(status.st_dev, status.st_ino).second)
      throw base::Error(base::Fault::usage,
                        fmt::format("runs merge: '{}' is named twice", files.back().string()));
  }
  if (files.size() == 1)
    if (auto parts = measure::parts_to_read(files.front()); !parts.empty())
      files = std::move(parts);
  const auto file = measure::merge(files, store::records_folder(arguments.records));
  if (!file)
    throw base::Error(
        base::Fault::usage,
        "these records have been merged before, and the folder of records has the result");
  return print_changed_run(*file);
}

int join_later(const Arguments& arguments) {
  const path file = named_record(arguments.records, arguments.run);
  if (!measure::parts_to_read(file).empty())
    throw base::Error(
        base::Fault::usage,
        fmt::format("this run has a file for each node; first run `parajoule runs merge {}`",
                    base::shell_word(arguments.run)));
  if (run::load_facts(file).simulation)
    throw base::Error(base::Fault::usage,
                      "this run is simulated, so no meter has counted its energy");
  if (arguments.wall.empty()) {
    measure::join_slurm(file);
    return print_run(file);
  }
  for (const std::string& remark :
       measure::join(file, arguments.wall, arguments.node, notation_of(arguments.notation)))
    std::cerr << fmt::format("parajoule: {}\n", base::one_line(remark));
  return print_changed_run(file);
}

int recompute(const Arguments& arguments) {
  const run::Recomputation again =
      run::load_recomputation(named_record(arguments.records, arguments.run));
  std::cout << summary::recomputed_text(again, terminal::look_of(STDOUT_FILENO));
  const auto saving = again.saving ? summary::verdict_on(*again.saving) : summary::SavingVerdict();
  std::cout << saving.text;
  if (saving.is_damaged)
    throw base::Error(base::Fault::input, "a setting `saving.*` of the record is damaged");
  if (saving.differs) return launch::worse;
  switch (summary::recount_of(again.sources)) {
    case summary::Recount::differs:
      return launch::worse;
    case summary::Recount::unknown:
      return launch::cannot_tell;
    case summary::Recount::same:
      break;
  }
  return launch::done;
}

using Action = int (*)(const Arguments&);

void refuse_unknown(const std::vector<std::string>& words) {
  static constexpr std::string_view known[] = {"list",      "show", "export",  "merge",
                                               "recompute", "join", "compare", "watch"};
  if (!words.empty())
    throw base::Error(base::Fault::usage, fmt::format("no command 'runs {}'{}", words.front(),
                                                      base::hint(words.front(), known)));
}

CLI::Option* add_provenance_flag(CLI::App& command, store::Provenance& provenance) {
  return command.add_flag_callback(
      "--provenance", [&provenance] { provenance = store::Provenance::shown; },
      "also give the user, folder, git commit and Slurm account");
}

void add_list_options(CLI::App& listing, ListOptions& options) {
  add_typed(
      listing, "--newest", options.newest, "N",
      "only the newest N runs (default: 20; totals, JSON and CSV include all runs by default)")
      ->check(terminal::within(1, 1'000'000));
  listing.add_flag("--all", options.all, "list all runs");
  add_typed(listing, "--since", options.since, "TIME",
            "only runs that began at this time (UTC) or later, such as 2026-01-05, monday or 7d");
  add_typed(
      listing, "--until", options.until, "TIME",
      "only runs that began by this time; if you give a day or a month, all of it is included");
  const auto add_filter = [&](const char* option, auto& texts, const char* help) {
    add_typed(listing, option, texts, "NAME", help)
        ->expected(1)
        ->allow_extra_args(false)
        ->take_all();
  };
  add_filter("--name", options.names, "only runs of exactly this name; may be repeated");
  add_filter("--user", options.users, "only runs of this user; may be repeated");
  add_filter("--project", options.projects,
             "only runs of this project: a run's Slurm account or, if it has none, the name of its "
             "working folder; may be repeated");
  listing.add_flag("--total", options.total,
                   "add up the runs' energy, cost and CO2, and show their largest waste");
  add_typed(listing, "--by", options.by, "KEY",
            "give a total for each group of runs; KEY is name, user, project, day, week or month");
  add_typed(listing, "--price", options.rates.price, "X",
            "price of a kWh, for runs that were recorded without a price")
      ->check(terminal::within(0, 1e9));
  add_typed(listing, "--carbon", options.rates.carbon, "G",
            "grams of CO2 per kWh, for runs that were recorded without this number")
      ->check(terminal::within(0, 1e9));
  listing.add_flag("--json", options.json, "print JSON, for programs; see docs/totals.md");
  listing.add_flag("--csv", options.csv, "print CSV")->excludes("--json");
  add_provenance_flag(listing, options.provenance);
}

void add_export_options(CLI::App& exporting, Arguments& arguments, const std::string& which) {
  add_typed(exporting, "run", arguments.run, "RUN", which);
  exporting.add_flag("--csv", arguments.exporting.csv,
                     "write one table to standard output, or all tables to files, as CSV");
  exporting.add_flag("--json", arguments.exporting.json, "write all tables as one JSON text");
  add_typed(exporting, "--perun", arguments.exporting.perun, "FILE",
            "write an HDF5 file in perun's format")
      ->check(terminal::wrong_name);
  add_typed(exporting, "--timeline", arguments.exporting.timeline, "FILE",
            "write a timeline of what each rank did and each node's power, for Perfetto or "
            "chrome://tracing")
      ->check(terminal::wrong_name);
  add_typed(exporting, "--tensorboard", arguments.exporting.tensorboard, "DIR",
            "write loss, power and energy over the steps, for `tensorboard --logdir DIR`")
      ->check([](const std::string& name) {
        return terminal::wrong_folder(name).empty() ? "" : "TensorBoard needs the name of a folder";
      });
  add_typed(exporting, "--table", arguments.exporting.table, "NAME", "the table that --csv writes");
  add_typed(exporting, "--to", arguments.exporting.to, "PATH",
            "folder for --csv, file for --json, instead of standard output")
      ->check(terminal::wrong_name);
  add_provenance_flag(exporting, arguments.exporting.provenance);
}

void add_watch_options(CLI::App& watching, Arguments& arguments, const std::string& which) {
  add_typed(watching, "run", arguments.run, "RUN", which);
  add_typed(watching, "--every", arguments.watch.every_seconds, "SECONDS",
            "time between updates (default: 2, or 10 if the output is piped)")
      ->check(terminal::within(0.1, 86400));
  add_typed(watching, "--price", arguments.watch.price, "X",
            "price of a kWh (default: the number given to `measure --price`)")
      ->check(terminal::within(0, 1e9));
  watching.add_flag("--once", arguments.watch.once,
                    "print the whole view once and exit, even if the output is piped");
}

void add_join_options(CLI::App& joining, Arguments& arguments, const std::string& which) {
  add_typed(joining, "run", arguments.run, "RUN", which);
  add_typed(joining, "--wall", arguments.wall, "FILE",
            "file that the wall meter wrote (default: ask Slurm's accounting)");
  add_typed(joining, "--node", arguments.node, "N",
            "number of the node that the meter measures (default: 0)")
      ->check(terminal::within(0, 1'000'000));
  add_columns_option(joining, arguments.notation);
  add_zone_option(joining, arguments.notation);
  add_notation(joining, arguments.notation);
}

}  // namespace

std::filesystem::path named_record(const std::string& records, const std::string& word) {
  return store::find_record(store::records_folder(records), word, [](const std::string& why) {
    std::cerr << fmt::format("parajoule: {}; using the record before it\n", terminal::shown(why));
  });
}

void add_runs(CLI::App& app, Chosen& chosen) {
  CLI::App* runs =
      app.add_subcommand("runs", "list, show, watch, compare, export and merge recorded runs");
  runs->require_subcommand(0, 1);
  runs->allow_extras();  // to say what is wrong with them
  const auto arguments = std::make_shared<Arguments>();
  runs->callback([runs, &chosen, arguments] {
    if (!runs->get_subcommands().empty()) return;
    refuse_unknown(runs->remaining());
    chosen = [arguments] { return list(*arguments); };
  });
  const auto add = [&](const std::string& name, const std::string& help, Action action) {
    CLI::App* command = runs->add_subcommand(name, help)->allow_extras(false);
    add_typed(*command, "--records", arguments->records, "DIR",
              "folder of the records (default: $PARAJOULE_RECORDS, else ./records)");
    choose(*command, chosen, [arguments, action] { return action(*arguments); });
    return command;
  };
  add_list_options(*add("list", "list runs, newest first, or add them up", list),
                   arguments->listing);

  const std::string which =
      "a record's path, a run's id (or the start of it), a name (for the last run with that name), "
      "or `last` (the default)";
  CLI::App* showing = add("show", "show one run's validation error, work, energy and time", show);
  add_typed(*showing, "run", arguments->run, "RUN", which);
  showing->add_flag("--json", arguments->json,
                    "print JSON, for programs; see docs/measure.schema.json");
  add_provenance_flag(*showing, arguments->provenance)->needs("--json");

  add_watch_options(*add("watch", "show a running job live; q ends the view", show_live),
                    *arguments, which);
  add_export_options(
      *add("export", "export the record of one run for other programs", export_named_run),
      *arguments, which);

  CLI::App* recomputing =
      add("recompute",
          "compute the energy again from the readings, and compare it with what was reported",
          recompute);
  add_typed(*recomputing, "run", arguments->run, "RUN", which);

  add_join_options(
      *add("join", "add to a record the energy that a wall meter or Slurm counted during the run",
           join_later),
      *arguments, which);

  add_runs_compare(*runs, chosen);

  CLI::App* merging = add("merge", "merge the records of a job's nodes into one", merge_records);
  add_typed(*merging, "files", arguments->files, "FILE...",
            "records of `parajoule measure`, one for each node; or the id of their run")
      ->required();
}

}  // namespace parajoule::cli

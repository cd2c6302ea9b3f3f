// parajoule sweep: the runs of a study, here or on a cluster, until all are done.

#include <iostream>
#include <memory>
#include <optional>

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include "apps/cli/commands.h"
#include "apps/cli/sweep_ask.h"
#include "apps/cli/sweep_here.h"
#include "apps/cli/sweep_jobs.h"
#include "apps/cli/sweep_record.h"
#include "apps/cli/sweep_text.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/signals.h"
#include "runs/launch/sweep_lock.h"
#include "runs/study/program.h"
#include "runs/study/study.h"

namespace parajoule::cli {
namespace {

namespace fs = std::filesystem;

struct SweepArguments {
  std::string file;
  bool dry_run = false;
  bool here = false;
};

struct Planned {
  std::string experiment;  ///< the text that the runs vary
  study::Program program;
};

/// Writes nothing.
Planned plan(const study::Study& study) {
  constexpr std::size_t most_of_experiment = 1 << 20;
  const auto points = study::points_of(study);
  const auto answers = examined(study, points);
  return {.experiment = study.experiment_text.empty()
                            ? base::plain_text(study.experiment, most_of_experiment)
                            : study.experiment_text,
          .program = study::program(study, points, answers, study::runs_in(study.folder))};
}

/// Runs may have ended without us, and a changed study has others in its regimes.
void bring_up_to_date(const study::Study& study, study::Program& program) {
  for (const study::Run& run : program.runs) {
    if (!run.folder.empty()) study::keep_again(run);
    if (run.record) tidy(study, run);
  }
  for (study::Earlier& earlier : program.earlier)
    for (study::Run& run : earlier.runs) {
      run.point.series.clear();
      study::keep_again(run);
    }
}

void make_folder(const study::Study& study) {
  std::error_code failed;
  fs::create_directories(study.folder, failed);
  if (failed)
    throw base::Error(base::Fault::environment,
                      fmt::format("folder = {}: {}", study.folder.string(), failed.message()));
}

int sweep(const SweepArguments& arguments) {
  study::Study study = study::read_study(arguments.file);
  if (arguments.here) study.slurm.reset();
  const std::int64_t runs = study::count_runs(study);
  launch::Signals signals;
  std::optional<launch::SweepLock> lock;
  if (!arguments.dry_run) {
    make_folder(study);
    lock.emplace(study.folder, signals);
  }
  constexpr std::int64_t quickly_checked = 50;
  if (runs > quickly_checked)
    std::cerr << fmt::format("parajoule: {} runs; checking which of them are possible\n", runs)
              << std::flush;
  Planned planned = plan(study);
  study::Program& program = planned.program;
  std::cout << study_text(study, program, terminal::look_of(STDOUT_FILENO)) << '\n' << std::flush;
  if (program.runs.empty())
    throw base::Error(base::Fault::usage, arguments.file + ": none of its runs can be started");
  if (study.slurm) choose_mpi(*study.slurm);
  if (arguments.dry_run) {
    if (study.slurm) std::cout << scripts_text(study, program);
    return launch::done;
  }
  bring_up_to_date(study, program);
  const int status = study.slurm ? submit(study, planned.experiment, program)
                                 : run_here(study, planned.experiment, program, signals);
  if (status == launch::done && !study.slurm)
    std::cout << fmt::format("all runs are done; to see the results: parajoule report {} -o page\n",
                             arguments.file);
  return status;
}

}  // namespace

void add_sweep(CLI::App& app, Chosen& chosen) {
  const auto arguments = std::make_shared<SweepArguments>();
  CLI::App* command =
      app.add_subcommand("sweep", "run a study: many trainings from one file, resumable");
  command->add_option("study", arguments->file, "study file: docs/study.md")
      ->required()
      ->type_name("FILE");
  command->add_flag(
      "--dry-run", arguments->dry_run,
      "show the runs, those that cannot be run, and the scripts for Slurm; start nothing");
  command->add_flag("--here", arguments->here,
                    "run on this machine, even if the study has a table [slurm]");
  command->footer(
      "Finished runs are never repeated: after an interrupt or a crash start the same command "
      "again to\ncontinue. If the study has changed, it runs only what is new.");
  command->callback([arguments, &chosen] { chosen = [arguments] { return sweep(*arguments); }; });
}

}  // namespace parajoule::cli

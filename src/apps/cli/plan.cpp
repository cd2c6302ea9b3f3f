// parajoule plan: which run to take, by a few small ones; parajoule validate: how near it came.

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <unistd.h>

#include "analysis/predict/plan/kept.h"
#include "analysis/predict/plan/layouts.h"
#include "analysis/predict/plan/pilot.h"
#include "analysis/predict/plan/request.h"
#include "apps/cli/commands.h"
#include "apps/cli/notation.h"
#include "apps/cli/plan_figure.h"
#include "apps/cli/plan_options.h"
#include "apps/cli/plan_pilots.h"
#include "apps/cli/sweep_ask.h"
#include "apps/cli/sweep_jobs.h"
#include "apps/cli/sweep_run.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "base/shell.h"
#include "base/toml.h"
#include "metering/store/folder.h"
#include "parallel/methods/catalog.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/process.h"
#include "runs/study/slurm.h"
#include "runs/study/study.h"
#include "runs/terminal/output_file.h"

namespace parajoule::cli {
namespace {

namespace fs = std::filesystem;

/// The experiment as a study: itself, or the one that a study file names.
study::Study study_around(const std::string& file) {
  const std::string text = base::plain_text(file, most_of_experiment);
  if (base::toml_in(text, file, base::Fault::usage).contains("experiment"))
    return study::read_study(file);
  const std::string name = fs::path(file).stem();
  return {.name = name, .folder = fs::path("studies") / name, .experiment = file};
}

plan::Planned planned(const study::Study& study) {
  const study::Examined one = examined_alone(study);
  plan::Planned planned{.name = study.name, .training_set = one.samples};
  for (const auto& [key, held] : one.settings) planned.settings[key] = held.value;
  return planned;
}

plan::Wanted run_wanted(const PlanOptions& options, const plan::Planned& planned) {
  plan::Wanted wanted = plan::wanted_of(options.request, planned);
  wanted.methods = options.methods;
  wanted.with_servers = {"parameter_server"};
  for (const methods::Entry& method : methods::methods()) {
    wanted.strategies.emplace_back(method.name);
    if (method.traits(method.defaults()).serving != methods::Serving::none)
      wanted.with_servers.emplace_back(method.name);
  }
  return wanted;
}

void require_row(const plan::Answer& answer, std::size_t row) {
  if (row > answer.table.size())
    throw base::Error(base::Fault::usage, fmt::format("--write {}: the table ends with run {}", row,
                                                      answer.table.size()));
}

/// The prediction of the row, which `measure` keeps in the record of a PyTorch program.
void write_prediction(const plan::Answer& answer, std::size_t row) {
  require_row(answer, row);
  const fs::path file = fs::path("plans") / fmt::format("run-{}.prediction", row);
  std::error_code failed;
  fs::create_directories(file.parent_path(), failed);
  terminal::write_file(file, plan::planned_program(answer, row - 1));
  const plan::Choice& choice = answer.table[row - 1];
  const bool clock = choice.setup.cap && answer.known.cap_kind == plan::CapKind::clock;
  const auto& goal = answer.known.goal;
  std::cerr << fmt::format(
      "run {} is written; train {} under: {}parajoule measure --torch --prediction {}{} -- "
      "...\n",
      row, goal ? "until " + goal->target.text() : fmt::format("{} steps", choice.steps),
      clock ? fmt::format("srun --gpu-freq={} ", *choice.setup.cap) : "", file.string(),
      choice.setup.cap && !clock ? fmt::format(" --power-cap {}", *choice.setup.cap) : "");
}

/// The row as an experiment, and with [slurm] as a job, in a folder of its own.
void write(const study::Study& study, const plan::Planned& planned, const plan::Answer& answer,
           std::size_t row) {
  require_row(answer, row);
  const fs::path folder = pilots_folder(study).parent_path() / fmt::format("run-{}", row);
  std::error_code failed;
  fs::create_directories(folder, failed);
  const fs::path file = folder / "experiment.toml";
  terminal::refuse_input_as_output("--write", file, {study.experiment});
  terminal::write_file(file, plan::planned_experiment({.text = experiment_of(study),
                                                       .path = study.experiment.string(),
                                                       .settings = planned.settings},
                                                      answer, row - 1));
  std::string start = base::shell_command({"parajoule", "train", file.string()});
  if (study.slurm) {
    study::Slurm slurm = *study.slurm;
    choose_mpi(slurm);
    const std::vector<std::string> train = {launch::own_program(), "train", file.string()};
    const auto elastic = planned.settings.find("elastic");
    const fs::path job = folder / "job";
    terminal::write_file(job,
                         study::job_script(slurm, {.study = study.name,
                                                   .start_in = fs::current_path(),
                                                   .folder = fs::absolute(folder),
                                                   .ranks = answer.table[row - 1].devices,
                                                   .train = base::shell_command(train),
                                                   .resume = study.resume,
                                                   .elastic = elastic != planned.settings.end() &&
                                                              elastic->second == "true"}));
    start = base::shell_command({"sbatch", job.string()});
  }
  std::cerr << fmt::format("run {} is written; to start it: {}\n", row, start);
  for (const std::string& line : plan::left_to_do(answer, row - 1))
    std::cerr << fmt::format("its prediction is for {}\n", line);
}

int say_why(const std::string& why, launch::Status status) {
  std::cerr << "parajoule: " << why << '\n';
  return status;
}

void refuse_input_as_figure(const PlanOptions& options, const std::optional<study::Study>& study) {
  std::vector<fs::path> inputs = {options.file, options.tariffs.price, options.tariffs.carbon};
  inputs.append_range(options.pilots);
  inputs.append_range(options.layouts);
  if (study) inputs.push_back(study->experiment);
  terminal::refuse_input_as_output("--figure", options.figure, inputs);
}

int plan_runs(const PlanOptions& options) {
  std::optional<study::Study> study;
  if (!options.file.empty()) study = study_around(options.file);
  const auto no_file = [] {
    return base::Error(base::Fault::usage,
                       "name an experiment file: --run-pilots and --write need one");
  };
  if (!study && options.run_pilots) throw no_file();
  if (!options.layouts.empty() && !plan::target_of(options.request))
    throw base::Error(base::Fault::usage,
                      "--layouts needs --target-loss, --target-error or --target-score");
  const plan::Planned known = study ? planned(*study) : plan::Planned{};
  const plan::Question question = plan::question_of(options.request, known);
  const PlanCosts costs(options);
  if (!options.figure.empty()) refuse_input_as_figure(options, study);
  if (options.run_pilots)
    if (const auto status = run_pilots(*study, options)) return *status;
  const bool own = options.run_pilots || options.pilots.empty();
  const plan::Wanted wanted = run_wanted(options, known);
  const plan::Gathered gathered = plan::gathered(
      options.pilots, study && own ? pilots_folder(*study) : fs::path(), store::records_folder(""),
      options.notation, {.target = wanted.target, .needs_speed = options.layouts.empty()});
  if (!study && options.write > 0 && std::ranges::none_of(gathered.pilots, plan::of_program))
    throw no_file();
  const auto pilots = options.layouts.empty()
                          ? plan::known_by(gathered, wanted)
                          : plan::known_for(plan::layouts_in(options.layouts), gathered, wanted);
  if (const auto* unknown = std::get_if<plan::Unknown>(&pilots))
    return say_why(plan::cannot_tell(*unknown), launch::cannot_tell);
  const plan::Known& found = std::get<plan::Known>(pilots);
  if (found.goal && !found.goal->is_length_known && (question.limits.any() || options.write > 0))
    return say_why(
        plan::cannot_tell({.why = "limits and --write need the length of the run, but no pilot run "
                                  "reached " +
                                  found.goal->target.text(),
                           .pilot = "one full node that does, or give --samples"}),
        launch::cannot_tell);
  const plan::Answer answer =
      plan::answer_to(known.name, plan::completed(question, options.request, found), found);
  if (const auto unknown = plan::untold(answer))
    return say_why(plan::cannot_tell(*unknown), launch::cannot_tell);
  if (options.json) std::cout << plan::answer_json(answer, costs.starts(answer));
  if (answer.table.empty()) return say_why(plan::nothing_left(answer), launch::worse);
  if (!options.json)
    std::cout << plan::answer_text(answer, terminal::look_of(STDOUT_FILENO)) << costs.text(answer);
  if (!options.figure.empty()) terminal::write_file(options.figure, plan_svg(answer));
  if (options.write > 0 && study) write(*study, known, answer, options.write);
  if (options.write > 0 && !study) write_prediction(answer, options.write);
  return launch::done;
}

}  // namespace

void add_plan(CLI::App& app, Chosen& chosen) {
  const auto options = std::make_shared<PlanOptions>();
  CLI::App* command =
      app.add_subcommand("plan", "choose a large run's nodes and batch size from small pilot runs");
  add_options(*command, *options);
  const auto notation = std::make_shared<NotationArguments>();
  add_columns_option(*command, *notation);
  add_zone_option(*command, *notation);
  add_notation(*command, *notation);
  choose(*command, chosen, [options, notation] {
    options->notation = notation_of(*notation);
    take_experiment_from_lists(*options);
    return plan_runs(*options);
  });
}

void add_validate(CLI::App& app, Chosen& chosen) {
  struct Arguments {
    std::vector<std::string> paths;
    bool json = false;
  };
  const auto arguments = std::make_shared<Arguments>();
  CLI::App* command =
      app.add_subcommand("validate", "compare runs with what `parajoule plan` predicted for them");
  add_typed(*command, "records", arguments->paths, "PATH",
            "records and folders (default: records)");
  command->add_flag("--json", arguments->json, "print JSON");
  choose(*command, chosen, [arguments] {
    std::vector<fs::path> paths(arguments->paths.begin(), arguments->paths.end());
    if (paths.empty()) paths = {store::records_folder("")};
    const plan::Validation validation = plan::validate(paths);
    std::cout << (arguments->json
                      ? plan::validation_json(validation)
                      : plan::validation_text(validation, terminal::look_of(STDOUT_FILENO)));
    if (!validation.runs.empty()) return int(launch::done);
    return say_why(validation.left_out.empty()
                       ? "no run there has a prediction: parajoule plan --write makes runs that do"
                       : "no run is left to compare with its prediction",
                   launch::cannot_tell);
  });
}

}  // namespace parajoule::cli

#include "apps/cli/plan_options.h"

#include <algorithm>
#include <chrono>
#include <filesystem>

#include <fmt/format.h>

#include "apps/cli/commands.h"
#include "apps/cli/simulate_model.h"
#include "base/error.h"
#include "base/file_kind.h"
#include "base/plain_file.h"
#include "base/toml.h"
#include "runs/terminal/number_range.h"
#include "runs/terminal/output_file.h"

namespace parajoule::cli {
namespace {

void add_limits(CLI::App& command, plan::Request& request) {
  add_typed(command, "--nodes", request.nodes, "N..M",
            "numbers of nodes to consider: a list such as 1,3,6, or a range such as 1..64, which "
            "means 1, 2, 4, ... 64")
      ->each([&request](const std::string&) { request.nodes_given = true; });
  add_typed(command, "--deadline", request.deadline, "TIME",
            "longest time that the run may take, such as 12h");
  add_typed(command, "--max-kwh", request.most_kwh, "KWH", "energy budget");
  add_typed(command, "--max-node-hours", request.most_node_hours, "H", "budget of node hours");
  add_typed(command, "--max-global-batch", request.largest_global_batch, "N",
            "largest global batch size at which training still converges");
  add_typed(command, "--batches", request.batches, "N,N",
            "local batch sizes; default: from the pilot runs");
  add_typed(command, "--caps", request.caps, "W,W",
            "power caps of a device; default: from the pilot runs");
  CLI::Option* samples = add_typed(command, "--samples", request.samples, "N",
                                   "samples to train on, such as 50M; default: from the experiment")
                             ->transform(with_count_suffixes("--samples"));
  CLI::Option* steps =
      add_typed(
          command, "--steps", request.steps, "N",
          "instead of --samples: train on as many samples as N steps take on the fewest nodes")
          ->transform(with_count_suffixes("--steps"))
          ->excludes(samples);
  CLI::Option* loss = add_typed(command, "--target-loss", request.target_loss, "LOSS",
                                "instead of --samples: train until this validation loss is "
                                "reached; the pilot runs must have reported their validation loss")
                          ->excludes(steps);
  CLI::Option* error = add_typed(command, "--target-error", request.target_error, "ERROR",
                                 "train until this validation error is reached; for Parajoule's "
                                 "trainer, give it in percent")
                           ->excludes(steps, loss);
  add_typed(command, "--target-score", request.target_score, "BOUND",
            "train until a score meets a bound, such as 'accuracy>=0.9'")
      ->excludes(steps, loss, error);
  add_typed(command, "--network", request.network, "GB/S",
            "speed of a node's network, if no pilot run had several nodes");
}

/// Neither a record nor a table is valid TOML.
bool is_experiment_file(const std::string& path) {
  if (path.ends_with(".toml")) return true;
  std::error_code failed;
  constexpr std::size_t most_bytes = 1 << 20;
  if (!std::filesystem::is_regular_file(path, failed) ||
      base::file_kind(path) == base::FileKind::sqlite)
    return false;
  try {
    return !base::toml_in(base::plain_text(path, most_bytes), path, base::Fault::usage).empty();
  } catch (const base::Error&) {
    return false;
  }
}

}  // namespace

void take_experiment_from_lists(PlanOptions& options) {
  for (std::vector<std::string>* words : {&options.pilots, &options.methods, &options.layouts}) {
    if (!options.file.empty() || words->empty()) continue;
    const auto file = std::find_if(words->begin() + 1, words->end(), is_experiment_file);
    if (file == words->end()) continue;
    options.file = *file;
    words->erase(file);
  }
  if (!options.file.empty() && !options.layouts.empty())
    throw base::Error(base::Fault::usage,
                      "--layouts takes no experiment file: leave out " + options.file);
}

void add_table_options(CLI::App& command, hardware::TariffOptions& options) {
  add_typed(command, "--price-columns", options.price_columns, "NAMES",
            "like --columns, but only for the prices")
      ->needs("--price");
  add_typed(command, "--carbon-columns", options.carbon_columns, "NAMES",
            "like --columns, but only for the emissions")
      ->needs("--carbon");
}

void add_options(CLI::App& command, PlanOptions& options) {
  add_typed(command, "experiment", options.file, "FILE",
            "experiment file, or a study file with a [slurm] table");
  add_typed(command, "--pilots", options.pilots, "PATH",
            "the small pilot runs to predict from: records, folders of records, or tables of runs; "
            "see docs/plan.md");
  add_limits(command, options.request);
  add_typed(command, "--price", options.tariffs.price, "MONEY|FILE",
            "price per kWh, or a table of hourly prices; with a table, also find the cheapest time "
            "to start");
  add_typed(command, "--carbon", options.tariffs.carbon, "G|FILE",
            "like --price, for grams of CO2 per kWh");
  add_table_options(command, options.tariffs);
  add_typed(command, "--start", options.start, "TIME",
            "earliest time at which the run could start; default: now");
  command.add_flag("--run-pilots", options.run_pilots, "start the pilot runs first");
  add_typed(command, "--pilot-time", options.pilot_time, "TIME",
            "duration of each pilot run (default: 2min)");
  add_typed(command, "--pilot-target", options.pilot_target, "SCORE",
            "an easier loss or error at which pilot runs stop (default: the target)")
      ->needs("--run-pilots");
  constexpr int most_repeats = 100;
  add_typed(command, "--pilot-repeats", options.pilot_repeats, "N",
            "repeat each pilot run N times, for a machine whose speed varies")
      ->check(terminal::within(1, most_repeats));
  add_typed(command, "--method", options.methods, "NAME", "plan for this method; repeatable");
  command.add_flag("--here", options.here,
                   "make pilot runs on this machine, even if the study file has a [slurm] table");
  command.add_flag("--json", options.json, "print all runs as JSON");
  add_typed(command, "--figure", options.figure, "FILE", "draw energy against time, as SVG")
      ->check(terminal::wrong_name);
  constexpr int most_rows = 200'000;
  add_typed(command, "--write", options.write, "RUN",
            "write the run with this number in the printed table as an experiment file; without an "
            "experiment, write its prediction for `measure --prediction`")
      ->check(terminal::within(1, most_rows));
  add_typed(command, "--layouts", options.layouts, "PATH",
            "choose among these records of `simulate`, which give the time and energy of a step; "
            "the pilot runs then give only the number of steps needed")
      ->excludes("experiment", "--nodes", "--batches", "--caps", "--network", "--method",
                 "--run-pilots", "--write");
}

std::vector<std::string> pilot_words(const PlanOptions& options) {
  std::vector<std::string> words = {"plan",
                                    options.file,
                                    "--run-pilots",
                                    "--here",
                                    "--nodes=" + options.request.nodes,
                                    "--pilot-time=" + options.pilot_time,
                                    "--pilot-repeats=" + std::to_string(options.pilot_repeats)};
  if (!options.request.batches.empty()) words.push_back("--batches=" + options.request.batches);
  for (const std::string& method : options.methods) words.push_back("--method=" + method);
  const auto add_number = [&](const char* option, const std::optional<double>& number) {
    if (number) words.push_back(fmt::format("{}={}", option, *number));
  };
  add_number("--target-loss", options.request.target_loss);
  add_number("--target-error", options.request.target_error);
  add_number("--pilot-target", options.pilot_target);
  return words;
}

PlanCosts::PlanCosts(const PlanOptions& options)
    : price_(options.tariffs.read(hardware::Tariff::Of::price, options.notation)),
      carbon_(options.tariffs.read(hardware::Tariff::Of::carbon, options.notation)) {
  if (!options.start.empty()) start_ = hardware::moment_in("--start", options.start);
}

hardware::Moment PlanCosts::earliest() const {
  const std::chrono::duration<double> now = std::chrono::system_clock::now().time_since_epoch();
  return start_.value_or(now.count());
}

plan::Starts PlanCosts::starts(const plan::Answer& answer) const {
  plan::Starts starts;
  if (answer.table.empty()) return starts;
  if (price_) starts["price"] = best_start(answer, *price_, earliest());
  if (carbon_) starts["carbon"] = best_start(answer, *carbon_, earliest());
  return starts;
}

std::string PlanCosts::text(const plan::Answer& answer) const {
  std::string text;
  if (price_) text += start_text(answer, *price_, hardware::Tariff::Of::price, earliest());
  if (carbon_) text += start_text(answer, *carbon_, hardware::Tariff::Of::carbon, earliest());
  return text.empty() ? text : "\n" + text;
}

}  // namespace parajoule::cli

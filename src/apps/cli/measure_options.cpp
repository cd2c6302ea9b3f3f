#include "apps/cli/measure_options.h"

#include <filesystem>
#include <utility>

#include <fmt/format.h>

#include "analysis/predict/plan/kept.h"
#include "analysis/run/node_sum.h"
#include "analysis/show/summary/measure_parts.h"
#include "apps/cli/commands.h"
#include "apps/cli/plan_options.h"
#include "base/error.h"
#include "base/parse.h"
#include "base/secrets.h"
#include "base/shell.h"
#include "metering/measure/job.h"
#include "metering/measure/rendezvous.h"
#include "metering/measure/requeue.h"
#include "metering/measure/roll_call.h"
#include "metering/saver/record.h"
#include "metering/store/folder.h"
#include "runs/launch/surroundings.h"
#include "runs/terminal/output_file.h"
#include "runs/terminal/parse.h"

namespace parajoule::cli {
namespace {

/// A number and the word behind it in small letters.
struct Amount {
  double number;
  std::string unit;
};

std::optional<Amount> amount_in(std::string_view text) {
  const auto number = base::take_number<double>(text);
  if (!number) return {};
  Amount amount{*number, base::lower_case(text)};
  std::erase(amount.unit, ' ');
  return amount;
}

base::Error refused(std::string_view option, std::string_view text, std::string_view expected) {
  return {base::Fault::usage, fmt::format("{} {}: {}", option, text, expected)};
}

void require_positive(std::string_view option, const std::optional<double>& value, double least) {
  if (value && !(*value >= least && *value < 1e9))
    throw refused(option, fmt::format("{}", *value),
                  fmt::format("must be a number from {} to 1e9", least));
}

/// One would take the other's place.
void require_files_of_their_own(const std::vector<Output>& outputs) {
  for (const auto& [one, file] : outputs)
    for (const auto& [other, taken] : outputs)
      if (std::string_view(one.option) < other.option && terminal::same_output(file, taken))
        throw base::Error(base::Fault::usage, fmt::format("{} and {} both write '{}': name another "
                                                          "file for one of them",
                                                          one.option, other.option, file));
}

/// The measured command's own files count too: its program, its script, and `--config=FILE`.
void refuse_inputs_as_outputs(const MeasureArguments& arguments, const NamedMeters& meters) {
  std::vector<std::filesystem::path> inputs = meters.files;
  inputs.insert(inputs.end(),
                {arguments.prediction, arguments.tariffs.carbon, arguments.tariffs.price});
  for (const std::string& word : arguments.command)
    inputs.insert(inputs.end(), {word, word.substr(word.find('=') + 1)});
  for (const Output& output : arguments.outputs)
    terminal::refuse_input_as_output(output.exporter.option, output.file, inputs);
}

base::Watts power_cap_in(std::string_view text) {
  const auto amount = amount_in(text);
  if (!amount || !(amount->unit.empty() || amount->unit == "w") ||
      !(amount->number > 0 && amount->number < 1e6))
    throw refused("--power-cap", text, "must be the watts of one GPU, such as 250");
  return {amount->number};
}

void add_torch_options(CLI::App& app, MeasureArguments& arguments) {
  app.add_flag("--torch", arguments.torch,
               "also report the time and energy of each phase of training in PyTorch programs");
  add_typed(app, "--samples-per-step", arguments.samples_per_step, "N",
            "samples per step, summed over all ranks; give it if --torch cannot count them");
  add_typed(app, "--tokens-per-step", arguments.tokens_per_step, "N",
            "like --samples-per-step, for tokens");
  add_typed(app, "--flops-per-token", arguments.flops_per_token, "N",
            "FLOPs of training the model on one token; used to compute the model FLOPs utilisation "
            "(MFU)");
  add_typed(app, "--peak-flops", arguments.peak_flops, "N",
            "the peak FLOP/s of one device, such as 989e12, if Parajoule does not know the device");
  add_typed(app, "--prediction", arguments.prediction, "FILE",
            "keep this prediction of `plan --write` in the record, for `validate`");
}

void add_torch_settings(const MeasureArguments& arguments, std::vector<store::Setting>& settings) {
  const bool torch = arguments.torch || arguments.saving.slowdown;
  const auto add = [&](std::string key, std::string value) {
    if (!torch) {
      std::ranges::replace(key, '_', '-');
      throw base::Error(base::Fault::usage, fmt::format("--{} requires --torch", key));
    }
    settings.push_back({key, std::move(value), "command line"});
  };
  if (torch) settings.push_back({"torch", "true", "command line"});
  require_positive("--samples-per-step", std::optional<double>(arguments.samples_per_step), 1);
  require_positive("--tokens-per-step", std::optional<double>(arguments.tokens_per_step), 1);
  if (const auto samples = arguments.samples_per_step)
    add("samples_per_step", std::to_string(*samples));
  if (const auto tokens = arguments.tokens_per_step)
    add("tokens_per_step", std::to_string(*tokens));
  const auto add_flops = [&](const char* option, const char* key, std::optional<double> flops) {
    if (flops && !(*flops >= 1e4 && *flops <= 1e20))
      throw refused(option, fmt::to_string(*flops), "must be a number from 1e4 to 1e20");
    if (flops) add(key, fmt::to_string(*flops));
  };
  add_flops("--flops-per-token", "flops_per_token", arguments.flops_per_token);
  add_flops("--peak-flops", "peak_flops", arguments.peak_flops);
  if (!arguments.prediction.empty()) add("prediction", plan::prediction_file(arguments.prediction));
}

void add_limits(const MeasureArguments& arguments, measure::Measurement& measurement) {
  const auto add = [&](std::string_view key, double value) {
    measurement.meter.settings.push_back({std::string(key), fmt::to_string(value), "command line"});
  };
  measurement.limit_command = arguments.saving.command();
  measurement.slowdown_percent = arguments.saving.percent();
  if (arguments.power_cap)
    add("power_cap_watts", measurement.power_cap.emplace(power_cap_in(*arguments.power_cap)).value);
  if (!measurement.slowdown_percent) return;
  if (arguments.power_cap)
    throw base::Error(base::Fault::usage,
                      "--save-energy chooses the limits; leave out --power-cap");
  if (measurement.meter.hertz < 5)
    throw refused("--rate", arguments.rate, "--save-energy needs at least 5hz");
  add(saver::allowed_key, *measurement.slowdown_percent);
  measurement.phases_of_torch = true;
}

/// A script's first launch has nothing to continue, so that is no reason to refuse the command.
std::optional<measure::EarlierRun> earlier_run(const std::string& wanted,
                                               const store::Record::Options& record,
                                               const std::string& own_id) {
  const auto say = [](const std::string& text) {
    if (launch::speaks_for_all(base::environment))
      fmt::print(stderr, "parajoule: --continues: {}\n", base::one_line(text));
  };
  if (wanted.empty()) return {};
  if (wanted == record.name)
    if (const auto id = measure::run_before_requeue(record, own_id, base::environment))
      return measure::EarlierRun{*id};
  try {
    return measure::run_to_continue(record.folder, wanted, own_id);
  } catch (const base::Error& error) {
    say(fmt::format("this run begins a new job, because {}", error.what()));
    return {};
  }
}

/// Returns the run that all nodes continue. A node that cannot meet the others makes a record by
/// itself, whose summary says that it lacks them.
std::optional<measure::EarlierRun> join_other_nodes(const measure::Rendezvous& rendezvous,
                                                    const std::string& continues,
                                                    measure::NodeMeter::Options& meter) {
  const auto find_earlier_run = [&] { return earlier_run(continues, meter.record, ""); };
  meter.settings.push_back({"nodes", std::to_string(rendezvous.least_nodes), "torchrun"});
  try {
    const measure::Launch joined =
        measure::join_launch(meter.record.folder, meter.record.name + "\n" + rendezvous.key,
                             rendezvous.least_nodes, find_earlier_run);
    meter.record.part = joined.part;
    meter.settings.push_back({std::string(measure::roll_key), joined.roll, "record"});
    return joined.continues;
  } catch (const base::Error&) {
    return find_earlier_run();
  }
}

/// Gives the record its place among the job's nodes and attempts.
void add_job(const MeasureArguments& arguments, const std::optional<measure::Task>& task,
             measure::NodeMeter::Options& meter) {
  const auto rendezvous =
      task ? std::nullopt : measure::rendezvous_in(arguments.command, base::environment);
  const auto earlier = rendezvous ? join_other_nodes(*rendezvous, arguments.continues, meter)
                                  : earlier_run(arguments.continues, meter.record,
                                                task ? measure::record_id_of(*task) : "");
  if (earlier) std::ranges::move(earlier->settings(), std::back_inserter(meter.settings));
  int nodes = rendezvous ? rendezvous->most_nodes : 1;
  if (task) nodes = task->nodes.value_or(task->ranks / std::max(1, task->on_node.value_or(1)));
  if (std::size_t(nodes) > measure::most_nodes_in_detail)
    meter.record.summarise = run::node_sum_data;
}

}  // namespace

void add_saving_options(CLI::App& app, saver::SavingOptions& options) {
  app.add_option_function<std::string>(
         "--save-energy", [&options](const std::string& text) { options.slowdown = text; },
         "lower NVIDIA GPUs' power limits, slowing the training by at most this much, such as 5%, "
         "and report the saving; needs root or --set-limit-with")
      ->type_name("PERCENT");
  app.add_option_function<std::string>(
         "--set-limit-with", [&options](const std::string& text) { options.set_with = text; },
         "without root: set power limits by running COMMAND UUID WATTS; see `doctor --admin`")
      ->type_name("COMMAND");
}

void add_other_meters(CLI::App& app, OtherMeters& meters, WallFiles wall) {
  add_typed(app, "--meters", meters.file, "FILE",
            "file that lists meters outside this machine (default: $PARAJOULE_METERS)");
  add_typed(app, "--redfish", meters.redfish, "ADDRESS",
            "address of this node's management controller (BMC), to read the node's power from it");
  add_typed(app, "--credentials", meters.credentials, "FILE",
            "file with the user and password for --redfish; its permissions must be 0600");
  if (wall == WallFiles::taken)
    add_typed(app, "--wall", meters.wall, "FILE",
              "log file of a power meter at the wall socket; when the run ends, the readings taken "
              "during the run are added to the record")
        ->expected(1)
        ->take_all();
}

void add_options(CLI::App& app, MeasureArguments& arguments) {
  add_typed(app, "--rate", arguments.rate, "RATE",
            "readings per second, up to 1000hz (default: 10hz)");
  add_typed(
      app, "--idle", arguments.idle, "TIME",
      "measure idle power for this time before the command starts, such as 10s, and also report "
      "the energy above idle");
  app.add_option_function<std::string>(
         "--power-cap", [&arguments](const std::string& watts) { arguments.power_cap = watts; },
         "limit the power of each NVIDIA GPU of the command while it runs; needs root or "
         "--set-limit-with")
      ->type_name("WATTS");
  add_saving_options(app, arguments.saving);
  for (const Exporter& exporter : exporters()) {
    const auto take = [&](const std::string& file) {
      arguments.outputs.push_back({exporter, file});
    };
    app.add_option_function<std::string>(exporter.option, take, exporter.help)
        ->type_name("FILE")
        ->check(terminal::wrong_name);
  }
  app.add_flag("--quiet", arguments.quiet, "do not print the summary");
  add_torch_options(app, arguments);
  add_typed(app, "--name", arguments.name, "NAME",
            "name of the run's record (default: the program's name)");
  add_typed(app, "--records", arguments.records, "DIR",
            "folder of the records (default: $PARAJOULE_RECORDS, else ./records)");
  add_typed(app, "--continues", arguments.continues, "RUN",
            "record this run as a restart of an earlier run; give that run's whole id, its name, "
            "or `last`");
  add_typed(app, "--detail-hours", arguments.detail_hours, "HOURS",
            "record every reading and phase for this many hours from the start, and fewer after "
            "that (default: $PARAJOULE_DETAIL_HOURS, else 2)");
  add_typed(app, "--pue", arguments.pue, "RATIO",
            "also report the energy multiplied by this PUE (the building's energy divided by that "
            "of its machines)");
  add_typed(app, "--carbon", arguments.tariffs.carbon, "G|FILE",
            "also report CO2, from this many grams per kWh or from a table of hourly values");
  add_typed(app, "--price", arguments.tariffs.price, "MONEY|FILE",
            "also report the cost, from this price per kWh or from a table of hourly prices");
  add_columns_option(app, arguments.notation);
  add_table_options(app, arguments.tariffs);
  add_zone_option(app, arguments.notation);
  add_notation(app, arguments.notation);
  add_other_meters(app, arguments.meters, WallFiles::taken);
}

double rate_in(std::string_view text) {
  const auto amount = amount_in(text);
  const double hertz = !amount                                      ? -1
                       : amount->unit == "" || amount->unit == "hz" ? amount->number
                       : amount->unit == "khz"                      ? amount->number * 1000
                                                                    : -1;
  if (!(hertz > 0 && hertz <= 1000))
    throw refused("--rate", text, "must be a rate above 0 and at most 1khz, such as 10hz");
  return hertz;
}

base::Seconds duration_in(std::string_view text) {
  const auto time = terminal::parse_duration(text, terminal::BareNumber::seconds);
  if (!time || *time > std::chrono::days(1))
    throw refused("--idle", text, "must be a time of at most a day, such as 10s, 500ms or 2min");
  return *time;
}

measure::Measurement options_of(const MeasureArguments& arguments,
                                const std::optional<measure::Task>& task) {
  if (arguments.command.empty())
    throw base::Error(base::Fault::usage,
                      "measure needs a command: parajoule measure [options] -- COMMAND...");
  require_positive("--pue", arguments.pue, 1);
  const tables::Notation notation = notation_of(arguments.notation);
  const run::Conversions conversions{
      .pue = arguments.pue,
      .carbon = hardware::factor_of(hardware::Tariff::Of::carbon, arguments.tariffs, notation),
      .price = hardware::factor_of(hardware::Tariff::Of::price, arguments.tariffs, notation)};
  require_files_of_their_own(arguments.outputs);
  measure::Measurement measurement{.command = arguments.command};
  measurement.idle = duration_in(arguments.idle);
  measurement.phases_of_torch = arguments.torch;
  for (const Output& output : arguments.outputs)
    if (const auto given = terminal::given_open(output.file))
      measurement.kept_files.push_back(*given);
  measurement.meter.hertz = rate_in(arguments.rate);
  NamedMeters named = named_meters(arguments.meters);
  refuse_inputs_as_outputs(arguments, named);
  measurement.meter.sources = std::move(named.sources);
  measurement.meter.wall = std::move(named.wall);
  measurement.meter.wall_notation = notation;
  // Masked here, the command and name also equal those in the record of an earlier attempt.
  const std::string command = base::without_secrets(base::shell_command(arguments.command));
  const std::string program = std::filesystem::path(base::shell_words(command)[0]).filename();
  measurement.meter.record = {
      .folder = store::records_folder(arguments.records),
      .name = arguments.name.empty() ? program : base::without_secrets(arguments.name),
      .kind = store::Kind::measure,
      .version = PARAJOULE_VERSION,
      .command = command};
  const auto origin = [](bool given) { return given ? "command line" : "default"; };
  measurement.meter.settings = {{"sampling_hertz", fmt::format("{}", measurement.meter.hertz),
                                 origin(arguments.rate != MeasureArguments().rate)},
                                {"idle_seconds", fmt::format("{}", measurement.idle.count()),
                                 origin(measurement.idle > base::Seconds(0))}};
  add_torch_settings(arguments, measurement.meter.settings);
  add_limits(arguments, measurement);
  require_positive("--detail-hours", arguments.detail_hours, 0);
  measurement.meter.record.full_detail = arguments.detail_hours
                                             ? base::Seconds(3600 * *arguments.detail_hours)
                                             : store::usual_full_detail();
  add_job(arguments, task, measurement.meter);
  for (store::Setting& setting : run::settings_of(conversions))
    measurement.meter.settings.push_back(std::move(setting));
  return measurement;
}

}  // namespace parajoule::cli

#include "apps/cli/command_line.h"

#include <algorithm>
#include <csignal>
#include <exception>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include "apps/cli/commands.h"
#include "apps/cli/help.h"
#include "apps/cli/listing.h"
#include "base/environment.h"
#include "base/error.h"
#include "base/nearest.h"
#include "base/secrets.h"
#include "base/text.h"
#include "runs/experiment/guesses.h"
#include "runs/launch/cause.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/standard_streams.h"

namespace parajoule::cli {
namespace {

/// CLI11 would only say that a command is missing.
void refuse_unknown_command(const CLI::App& app, std::string_view word) {
  std::vector<std::string> names;
  for (const CLI::App* command : app.get_subcommands(nullptr)) names.push_back(command->get_name());
  if (word.starts_with('-') || std::ranges::find(names, word) != names.end()) return;
  const std::vector<std::string_view> known(names.begin(), names.end());
  throw base::Error(base::Fault::usage,
                    fmt::format("no command '{}'{}", base::shown(word), base::hint(word, known)));
}

/// The last command that was read: `check` of `parajoule data check`.
const CLI::App& last_read(const CLI::App& app) {
  return app.get_subcommands().empty() ? app : last_read(*app.get_subcommands().front());
}

/// "parajoule data check", as far as commands were read.
std::string command_read(const CLI::App& app) {
  const std::string own = app.get_name();
  return app.get_subcommands().empty() ? own
                                       : own + ' ' + command_read(*app.get_subcommands().front());
}

/// The option that was meant by the first word that is none; CLI11 only repeats the word.
std::string meant_option(const CLI::App& app) {
  const CLI::App& command = last_read(app);
  std::vector<std::string> names;
  for (const CLI::Option* option : command.get_options())
    for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
  const std::vector<std::string_view> known(names.begin(), names.end());
  for (const std::string& word : app.remaining(true)) {
    if (!word.starts_with("--")) continue;
    if (command.get_option_no_throw("experiment"))
      if (const std::string set = experiment::as_setting(word); !set.empty()) return set;
    if (const auto meant = base::nearest(word.substr(0, word.find('=')), known))
      return fmt::format("; did you mean '{}'?", *meant);
  }
  return {};
}

/// What a command cannot do without, in the words of its help; CLI11 only gives its name.
std::string missing(const CLI::App& app) {
  for (const CLI::Option* option : last_read(app).get_options())
    if (option->get_required() && option->count() == 0)
      return fmt::format("{} needs {}: {}", command_read(*app.get_subcommands().front()),
                         option->get_type_name(), option->get_description());
  return {};
}

/// The words with `~` as a shell reads it, which leaves `--output=~/page` as it is.
std::vector<std::string> from_home(int count, char** words) {
  std::vector<std::string> read(words, words + count);
  for (std::string& word : read) {
    const std::size_t equals = word.starts_with("--") ? word.find('=') : word.npos;
    const std::size_t begin = equals == word.npos ? 0 : equals + 1;
    if (word.compare(begin, 2, "~/") == 0 || word.substr(begin) == "~")
      word = word.substr(0, begin) + base::from_home(word.substr(begin));
  }
  return read;
}

void add_listings(CLI::App& app, Chosen& chosen) {
  const auto add = [&](const char* word, const char* key, std::string_view what) {
    auto* command = app.add_subcommand(word, fmt::format("list {}, or one with its options", what));
    auto name = std::make_shared<std::string>();
    command->add_option("name", *name, "explain this entry of the list, with its options")
        ->type_name("NAME");
    choose(*command, chosen, [word, key, name] {
      std::cout << listed(word, key, *name);
      return int(launch::done);
    });
  };
  add("methods", "method", "the methods of parallel training");
  add("allreduce", "allreduce", "the all-reduce algorithms");
  add("compressions", "compression", "the compressions");
  add("optimizers", "optimizer", "the optimizers");
}

/// Adds all commands, in the groups and the order of the help.
void add_commands(CLI::App& app, Chosen& chosen, const std::vector<std::string>& measured) {
  const auto group = [&](const char* title, std::initializer_list<decltype(&add_train)> adders) {
    for (const auto add : adders) add(app, chosen);
    for (CLI::App* command : app.get_subcommands(nullptr))
      if (command->get_group() == app.get_group()) command->group(title);
  };
  add_measure(app, chosen, measured);
  group("Measure", {add_sensors, add_doctor, add_serve});
  group("Results", {add_runs, add_report, add_import});
  group("Predict", {add_simulate, add_plan, add_validate, add_calibrate});
  group("Train", {add_train, add_sweep, add_data, add_evaluate, add_predict, add_generate,
                  add_forecast, add_export});
  group("Look up", {add_listings, add_models, add_pipelines, add_trace});
}

/// Releases of CLI11 differ in how they list surplus arguments, so that message is ours.
std::string message_of(const CLI::ParseError& error, const CLI::App& app) {
  const std::vector<std::string> surplus = app.remaining(true);
  if (!dynamic_cast<const CLI::ExtrasError*>(&error) || surplus.empty()) return error.what();
  return fmt::format("The following argument{} not expected: {}",
                     surplus.size() > 1 ? "s were" : " was", fmt::join(surplus, " "));
}

/// Fills `chosen`, or gives the status to end with at once.
std::optional<int> parse(int count, char** words, Chosen& chosen) {
  CLI::App app(
      "Parajoule shows where a PyTorch training spends its energy, helps it use less, and predicts "
      "time and energy before a run",
      "parajoule");
  app.set_help_flag("-h,--help", "print this help");
  app.set_version_flag("--version", "parajoule " PARAJOULE_VERSION, "print the version");
  app.require_subcommand(1);
  std::vector<std::string> command;
  add_commands(app, chosen, command);
  app.footer("`parajoule COMMAND --help` shows the options of a command.");
  const CLI::App& measure = *app.get_subcommand("measure");
  if (count <= 1) {
    std::cerr << help_text(app, STDERR_FILENO);
    return int(launch::wrong_usage);
  }
  int own = count;
  if (words[1] == measure.get_name()) {
    own = words_before_command(measure, count, words);
    const bool separated = own < count && words[own] == std::string_view("--");
    command.assign(words + own + (separated ? 1 : 0), words + count);
  } else {
    // Whoever started us may ignore the ends of children: then we could not wait for ours. What
    // `measure` starts is to be given the same, so it sees to it itself.
    std::signal(SIGCHLD, SIG_DFL);
  }
  const std::vector<std::string> read = from_home(own, words);
  refuse_unknown_command(app, read[1]);
  std::vector<const char*> given;
  for (const std::string& word : read) given.push_back(word.c_str());
  try {
    app.parse(own, given.data());
    return {};
  } catch (const CLI::CallForHelp&) {
    std::cout << help_text(last_read(app), STDOUT_FILENO);
    return int(launch::done);
  } catch (const CLI::CallForVersion& version) {
    std::cout << version.what() << '\n';
    return int(launch::done);
  } catch (const CLI::ParseError& error) {
    std::string why = dynamic_cast<const CLI::RequiredError*>(&error) ? missing(app) : "";
    if (why.empty())
      why = base::shown(base::without_secrets(message_of(error, app)), 300) + meant_option(app);
    std::cerr << fmt::format("parajoule: {}; see `{} --help`\n", why, command_read(app));
    return int(launch::wrong_usage);
  }
}

}  // namespace

int run_command_line(int count, char** words) {
  launch::open_missing_streams();
  try {
    Chosen chosen;
    const auto status = parse(count, words, chosen);
    return launch::with_output_written(status ? *status : chosen());
  } catch (...) {
    return launch::tell_failure(std::current_exception());
  }
}

}  // namespace parajoule::cli

#pragma once

// The commands of `parajoule`, mostly one file each.

#include <functional>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

namespace parajoule::cli {

/// What the command line asks for; gives the exit status, or throws base::Error.
using Chosen = std::function<int()>;

/// Adds an option or an argument; `type` is what the help calls its value.
template <class To>
CLI::Option* add_typed(CLI::App& command, const std::string& option, To& to, const char* type,
                       const std::string& help) {
  return command.add_option(option, to, help)->type_name(type);
}

/// Puts `action` into `chosen` if the command line names `command`.
inline void choose(CLI::App& command, Chosen& chosen, const Chosen& action) {
  command.callback([&chosen, action] { chosen = action; });
}

/// Where the trainer is missing, prints the installed file that holds its answer, and gives true.
bool printed_without_trainer(const std::string& file);

// Each adds a command to `app`, which puts what it does into `chosen` when it is called.
void add_train(CLI::App& app, Chosen& chosen);
void add_models(CLI::App& app, Chosen& chosen);
void add_pipelines(CLI::App& app, Chosen& chosen);
void add_evaluate(CLI::App& app, Chosen& chosen);
void add_predict(CLI::App& app, Chosen& chosen);
void add_generate(CLI::App& app, Chosen& chosen);
void add_export(CLI::App& app, Chosen& chosen);
void add_forecast(CLI::App& app, Chosen& chosen);
void add_import(CLI::App& app, Chosen& chosen);
void add_plan(CLI::App& app, Chosen& chosen);
void add_validate(CLI::App& app, Chosen& chosen);
void add_simulate(CLI::App& app, Chosen& chosen);
void add_calibrate(CLI::App& app, Chosen& chosen);
void add_data(CLI::App& app, Chosen& chosen);
void add_doctor(CLI::App& app, Chosen& chosen);
void add_report(CLI::App& app, Chosen& chosen);
void add_runs(CLI::App& app, Chosen& chosen);
void add_sensors(CLI::App& app, Chosen& chosen);
void add_serve(CLI::App& app, Chosen& chosen);
void add_sweep(CLI::App& app, Chosen& chosen);
void add_trace(CLI::App& app, Chosen& chosen);

/// `command`: the words that are to be run, which are not for us to understand; filled before the
/// others are parsed.
CLI::App& add_measure(CLI::App& app, Chosen& chosen, const std::vector<std::string>& command);

/// How many of the words, of which the second is `measure`, are ours: up to `--`, or to the first
/// one that is neither an option nor the value of one.
int words_before_command(const CLI::App& measure, int count, char** words);

}  // namespace parajoule::cli

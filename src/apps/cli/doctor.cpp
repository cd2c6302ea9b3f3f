// parajoule doctor: is this machine set up right, and the one line that mends what is not.

#include "apps/cli/doctor.h"

#include <algorithm>
#include <iostream>
#include <memory>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include "analysis/show/summary/energy_text.h"
#include "apps/cli/commands.h"
#include "base/text.h"
#include "metering/saver/options.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/json_output.h"
#include "runs/terminal/live.h"

namespace parajoule::cli {

using nlohmann::ordered_json;
using State = Finding::State;

namespace {

constexpr std::size_t doctor_indent = 15;  ///< past the longest state

std::string text_of(const Finding& finding, std::size_t columns) {
  std::string text = fmt::format("{:<{}}", name_of(finding.state), doctor_indent);
  text +=
      terminal::set_in(fmt::format("{}: {}", finding.about, finding.what), doctor_indent, columns)
          .substr(doctor_indent);
  if (!finding.remedy.empty())
    text += terminal::set_in(finding.remedy, doctor_indent, columns, "→ ");
  return text;
}

std::ptrdiff_t count(const Findings& findings, State state) {
  return std::ranges::count(findings, state, &Finding::state);
}

struct DoctorArguments {
  std::string experiment;
  std::optional<int> ranks;
  std::vector<std::string> set;
  saver::SavingOptions saving;
  bool admin = false;
  bool json = false;
};

void say_what_is_waited_for(const launch::Command& command, base::Seconds limit) {
  const std::string words = fmt::format("{}", fmt::join(command.words, " "));
  const bool has_script = words.find('\n') != words.npos;
  std::cerr << fmt::format("parajoule: waiting for `{}`, at most {:.0f} s\n",
                           base::one_line(has_script ? command.words.front() : words),
                           limit.count())
            << std::flush;
}

int examine(const DoctorArguments& arguments) {
  constexpr std::size_t fewest_columns = 40;
  Patient patient = this_machine(say_what_is_waited_for);
  patient.limit_command = arguments.saving.command();
  std::vector<std::string>& words = patient.experiment;
  if (arguments.ranks) words.push_back(fmt::format("--ranks={}", *arguments.ranks));
  for (const std::string& setting : arguments.set) words.push_back("--set=" + setting);
  if (!arguments.experiment.empty()) words.insert(words.end(), {"--", arguments.experiment});
  if (arguments.admin) {
    const auto lines = admin_lines(patient);
    std::cout << (arguments.json ? admin_json(lines) : admin_text(lines));
    return launch::done;
  }
  const Findings findings = examined(patient);
  const std::size_t columns = terminal::standard_output().columns().value_or(summary::most_columns);
  std::cout << (arguments.json
                    ? doctor_json(findings)
                    : doctor_text(findings,
                                  std::clamp(columns, fewest_columns, summary::most_columns),
                                  terminal::look_of(STDOUT_FILENO)));
  const bool wrong = std::ranges::count(findings, Finding::State::wrong, &Finding::state) > 0;
  return wrong ? launch::no_environment : launch::done;
}

}  // namespace

std::string_view name_of(State state) {
  switch (state) {
    case State::ok:
      return "ok";
    case State::worth_knowing:
      return "worth knowing";
    case State::wrong:
      break;
  }
  return "wrong";
}

std::string doctor_text(const Findings& findings, std::size_t columns, terminal::Look look) {
  std::string text;
  for (const Finding& finding : findings) text += text_of(finding, columns);
  text += terminal::rule_text("", columns, look);
  text += fmt::format("{} ok, {} worth knowing, {} wrong\n", count(findings, State::ok),
                      count(findings, State::worth_knowing), count(findings, State::wrong));
  return text;
}

std::string doctor_json(const Findings& findings) {
  ordered_json all = ordered_json::array();
  for (const Finding& finding : findings)
    all.push_back({{"state", name_of(finding.state)},
                   {"about", finding.about},
                   {"what", finding.what},
                   {"remedy", finding.remedy}});
  return terminal::json_text(ordered_json{{"format", "parajoule doctor"},
                                          {"version", 1},
                                          {"ok", count(findings, State::ok)},
                                          {"worth_knowing", count(findings, State::worth_knowing)},
                                          {"wrong", count(findings, State::wrong)},
                                          {"findings", std::move(all)}},
                             1);
}

std::string admin_text(const std::vector<AdminLine>& lines) {
  constexpr std::size_t columns = 98;
  std::string text =
      "# Commands for an administrator, to run once: they open this machine's energy meters to "
      "users.\n# Nothing has been changed yet. Commands that are not needed here now are commented "
      "out.\n";
  for (const AdminLine& each : lines) {
    text += "\n";
    for (const std::string& line :
         terminal::wrapped(terminal::shown("Opens " + each.opens) + ".", columns))
      text += "# " + line + "\n";
    std::istringstream commands(each.line);
    for (std::string line; std::getline(commands, line);)
      text += fmt::format("{}{}\n", each.needed ? "" : "#   ", line);
  }
  return text;
}

std::string admin_json(const std::vector<AdminLine>& lines) {
  ordered_json all = ordered_json::array();
  for (const AdminLine& each : lines)
    all.push_back({{"opens", each.opens}, {"line", each.line}, {"needed", each.needed}});
  return terminal::json_text(
      ordered_json{
          {"format", "parajoule doctor --admin"}, {"version", 1}, {"lines", std::move(all)}},
      1);
}

void add_doctor(CLI::App& app, Chosen& chosen) {
  CLI::App* command =
      app.add_subcommand("doctor", "check this machine's setup, and print how to fix each problem");
  const auto arguments = std::make_shared<DoctorArguments>();
  auto* file = add_typed(*command, "experiment", arguments->experiment, "FILE",
                         "also check that this experiment's ranks and batches fit this machine");
  add_typed(*command, "--ranks", arguments->ranks, "N", "as in `parajoule train`")->needs(file);
  add_typed(*command, "--set", arguments->set, "KEY=VALUE", "as in `parajoule train`")
      ->allow_extra_args(false)
      ->needs(file);
  add_typed(*command, "--set-limit-with", arguments->saving.set_with, "COMMAND",
            "test this command for `measure --set-limit-with`, by setting GPUs to the power limits "
            "that they already have");
  command->add_flag(
      "--admin", arguments->admin,
      "print the commands with which an administrator opens the energy meters to users");
  command->add_flag("--json", arguments->json, "print JSON, for programs");
  choose(*command, chosen, [arguments] { return examine(*arguments); });
}

}  // namespace parajoule::cli

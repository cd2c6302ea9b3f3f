// parajoule doctor: is this machine set up right, and the one line that mends what is not.

#include "apps/cli/doctor.h"

#include <algorithm>
#include <iostream>
#include <memory>

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include "analysis/summary/energy_text.h"
#include "apps/cli/commands.h"
#include "base/text.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/live.h"

namespace parajoule::cli {
namespace {

struct DoctorArguments {
  bool admin = false;
  bool json = false;
};

void say_what_is_waited_for(const launch::Command& command, base::Seconds limit) {
  std::cerr << fmt::format("parajoule: waiting for `{}`, at most {:.0f} s\n",
                           base::one_line(fmt::format("{}", fmt::join(command.words, " "))),
                           limit.count())
            << std::flush;
}

int examine(const DoctorArguments& arguments) {
  constexpr std::size_t fewest_columns = 40;
  const Patient patient = this_machine(say_what_is_waited_for);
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

void add_doctor(CLI::App& app, Chosen& chosen) {
  CLI::App* command =
      app.add_subcommand("doctor", "check this machine's setup, and print how to fix each problem");
  const auto arguments = std::make_shared<DoctorArguments>();
  command->add_flag(
      "--admin", arguments->admin,
      "print the commands with which an administrator opens the energy meters to users");
  command->add_flag("--json", arguments->json, "print JSON, for programs");
  command->callback([&chosen, arguments] { chosen = [arguments] { return examine(*arguments); }; });
}

}  // namespace parajoule::cli

// parajoule doctor: is this machine set up right, and the one line that mends what is not.

#include "apps/cli/doctor.h"

#include <algorithm>
#include <iostream>
#include <memory>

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
  std::string experiment;
  std::optional<int> ranks;
  std::vector<std::string> set;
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
  Patient patient = this_machine(say_what_is_waited_for);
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

void add_doctor(CLI::App& app, Chosen& chosen) {
  CLI::App* command =
      app.add_subcommand("doctor", "check this machine's setup, and print how to fix each problem");
  const auto arguments = std::make_shared<DoctorArguments>();
  auto* file = command->add_option("experiment", arguments->experiment,
                                   "also check that its ranks and batches fit this machine");
  command->add_option("--ranks", arguments->ranks, "as in `parajoule train`")->needs(file);
  command->add_option("--set", arguments->set, "as in `parajoule train`")
      ->allow_extra_args(false)
      ->needs(file);
  command->add_flag(
      "--admin", arguments->admin,
      "print the commands with which an administrator opens the energy meters to users");
  command->add_flag("--json", arguments->json, "print JSON, for programs");
  command->callback([&chosen, arguments] { chosen = [arguments] { return examine(*arguments); }; });
}

}  // namespace parajoule::cli

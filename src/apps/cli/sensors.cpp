// parajoule sensors: every meter of this machine, and whether it works.

#include <algorithm>
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <unistd.h>

#include "analysis/show/summary/energy_text.h"
#include "apps/cli/commands.h"
#include "apps/cli/measure_options.h"
#include "apps/cli/sensed.h"
#include "base/error.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/live.h"
#include "runs/terminal/number_range.h"

namespace parajoule::cli {
namespace {

struct SensorsArguments {
  double seconds = 1;
  bool json = false;
  bool all = false;
  OtherMeters meters;
};

/// For later runs; a home that cannot be written is told and keeps nobody from looking.
void keep_periods(const Sensed& found) {
  const std::filesystem::path file = periods_file();
  const std::vector<meter::FoundPeriod> periods = periods_of(found);
  if (file.empty() || periods.empty()) return;
  try {
    meter::keep_found_periods(file, periods);
  } catch (const base::Error& error) {
    std::cerr << fmt::format("parajoule: could not save the update periods that were found: {}\n",
                             error.what());
  }
}

int show(const SensorsArguments& arguments) {
  constexpr std::size_t fewest_columns = 40;
  const Sensed found =
      sensed(named_meters(arguments.meters).sources, base::Seconds(arguments.seconds));
  keep_periods(found);
  if (arguments.json) {
    std::cout << sensors_json(found);
    return launch::done;
  }
  const std::size_t columns = terminal::standard_output().columns().value_or(summary::most_columns);
  std::cout << sensors_text(found, std::clamp(columns, fewest_columns, summary::most_columns),
                            terminal::look_of(STDOUT_FILENO), arguments.all);
  return launch::done;
}

}  // namespace

void add_sensors(CLI::App& app, Chosen& chosen) {
  CLI::App* command =
      app.add_subcommand("sensors", "list this machine's energy meters, and whether they work");
  const auto arguments = std::make_shared<SensorsArguments>();
  add_typed(*command, "--seconds", arguments->seconds, "N",
            "watch the meters for this many seconds; slow ones need more (default: 1)")
      ->check(terminal::within(0, 3600));
  command->add_flag("--all", arguments->all, "also list temperatures, clocks and the like in full");
  command->add_flag("--json", arguments->json, "print JSON, for programs");
  add_other_meters(*command, arguments->meters, WallFiles::none);
  choose(*command, chosen, [arguments] { return show(*arguments); });
}

}  // namespace parajoule::cli

// parajoule forecast: the weather some steps ahead, by a trained model. It lives in
// parajoule-train.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "apps/cli/commands.h"
#include "runs/launch/process.h"
#include "runs/terminal/number_range.h"
#include "runs/terminal/output_file.h"

namespace parajoule::cli {
namespace {

struct ForecastArguments {
  std::string file;
  std::vector<std::string> set;
  std::string from;
  std::string to = "forecast";
  std::int64_t steps = 4;
};

[[noreturn]] void forecast(const ForecastArguments& arguments) {
  std::vector<std::string> words = {launch::train_program(),
                                    fmt::format("--forecast={}", arguments.steps),
                                    "--to=" + arguments.to};
  if (!arguments.from.empty()) words.push_back("--from=" + arguments.from);
  for (const std::string& assignment : arguments.set) words.push_back("--set=" + assignment);
  words.insert(words.end(), {"--", arguments.file});
  launch::become({.words = words});
}

}  // namespace

void add_forecast(CLI::App& app, Chosen& chosen) {
  auto* command = app.add_subcommand("forecast", "forecast the weather with a trained model");
  auto arguments = std::make_shared<ForecastArguments>();
  add_typed(*command, "experiment", arguments->file, "FILE",
            "experiment file that the model was trained with")
      ->required();
  add_typed(*command, "--steps", arguments->steps, "N", "number of steps to forecast (default: 4)")
      ->check(terminal::within(1, 10000));
  add_typed(*command, "--from", arguments->from, "RUN",
            "take the weights from this checkpoint, run folder or experiment name (default: "
            "the last run with these settings)");
  add_typed(*command, "-o,--to", arguments->to, "DIR",
            "folder for the page of results (default: forecast)")
      ->check(terminal::wrong_folder);
  add_typed(*command, "--set", arguments->set, "KEY=VALUE",
            "a setting that was used in training, such as fourcastnet.width=96")
      ->allow_extra_args(false);
  choose(*command, chosen, [arguments]() -> int { forecast(*arguments); });
}

}  // namespace parajoule::cli

// parajoule forecast: the weather some steps ahead, by a trained model. It lives in
// parajoule-train.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "apps/cli/commands.h"
#include "runs/launch/process.h"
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
  command
      ->add_option("experiment", arguments->file, "experiment file that the model was trained with")
      ->required()
      ->type_name("FILE");
  command->add_option("--steps", arguments->steps, "number of steps to forecast (default: 4)")
      ->type_name("N")
      ->check(CLI::Range(std::int64_t(1), std::int64_t(10000)).description(""));
  command
      ->add_option("--from", arguments->from,
                   "take the weights from this checkpoint, run folder or experiment name (default: "
                   "the last run of this experiment)")
      ->type_name("RUN");
  command
      ->add_option("-o,--to", arguments->to, "folder for the page of results (default: forecast)")
      ->type_name("DIR")
      ->check(terminal::wrong_folder);
  command
      ->add_option("--set", arguments->set,
                   "a setting that was used in training: fourcastnet.width=96")
      ->type_name("KEY=VALUE")
      ->allow_extra_args(false);
  command->callback(
      [arguments, &chosen] { chosen = [arguments]() -> int { forecast(*arguments); }; });
}

}  // namespace parajoule::cli

// parajoule models: what can be trained. The models live in parajoule-train.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "apps/cli/commands.h"
#include "base/error.h"
#include "runs/launch/process.h"
#include "runs/terminal/number_range.h"

namespace parajoule::cli {
namespace {

struct ModelsArguments {
  std::string name;
  bool profile = false;
  std::vector<std::string> set;
  std::string input;
  std::optional<int> classes;
  bool measure = false;
  std::optional<int> batch_size, threads, ranks;
  std::string precision = "float32";
};

int ask(const ModelsArguments& arguments) {
  const bool details = !arguments.set.empty() || !arguments.input.empty() ||
                       arguments.classes.has_value() || arguments.batch_size.has_value();
  const bool profile = arguments.profile || arguments.measure;
  const char* const flag = arguments.measure ? "--measure" : "--profile";
  if (profile && arguments.name.empty())
    throw base::Error(
        base::Fault::usage,
        fmt::format("{0} needs the name of one model: parajoule models NAME {0}", flag));
  if (details && arguments.name.empty())
    throw base::Error(base::Fault::usage,
                      "--set, --input, --classes and --batch-size need the name of one model: "
                      "parajoule models NAME --set width=24");
  if (arguments.batch_size && arguments.profile && !arguments.measure)
    throw base::Error(base::Fault::usage,
                      "--profile counts one sample; with --batch-size, use --measure");
  const bool stored = !details && !arguments.measure && arguments.name.empty() != profile;
  const std::string file = profile ? arguments.name + ".toml" : "models.txt";
  if (stored && printed_without_trainer("models/" + file)) return 0;
  launch::Command models{.words = {launch::train_program(), profile ? flag : "--models"}};
  auto& words = models.words;
  if (!arguments.name.empty()) words.push_back("--name=" + arguments.name);
  for (const std::string& assignment : arguments.set) words.push_back("--set=" + assignment);
  if (!arguments.input.empty()) words.push_back("--input=" + arguments.input);
  if (arguments.classes) words.push_back(fmt::format("--classes={}", *arguments.classes));
  if (arguments.batch_size) words.push_back(fmt::format("--batch-size={}", *arguments.batch_size));
  if (arguments.threads) words.push_back(fmt::format("--threads={}", *arguments.threads));
  if (arguments.ranks) words.push_back(fmt::format("--ranks={}", *arguments.ranks));
  if (arguments.measure) words.insert(words.end(), {"--precision", arguments.precision});
  launch::become(models);
}

void add_timing_options(CLI::App& command, ModelsArguments& arguments) {
  auto* measure = command.add_flag("--measure", arguments.measure,
                                   "like --profile, but also time the layers on this machine");
  const auto add_count = [&](const char* name, std::optional<int>& count, int most,
                             const char* help) {
    return add_typed(command, name, count, "N", help)->check(terminal::within(1, most));
  };
  add_count("--batch-size", arguments.batch_size, 1'000'000,
            "batch size of one rank; --measure times batches of 1, 2, 4, ... and N samples "
            "(default: 32)");
  add_count("--ranks", arguments.ranks, 4096,
            "run N copies side by side, like the ranks of a node (default: 1)")
      ->needs(measure);
  add_count("--threads", arguments.threads, 4096,
            "compute threads of each rank (default: the cores divided by the ranks)")
      ->needs(measure);
  add_typed(command, "--precision", arguments.precision, "NAME",
            "precision to compute in, like the key `precision` of an experiment (default: float32)")
      ->needs(measure);
}

}  // namespace

void add_models(CLI::App& app, Chosen& chosen) {
  auto* command = app.add_subcommand("models", "list the models with their parameters and FLOPs");
  auto arguments = std::make_shared<ModelsArguments>();
  add_typed(*command, "name", arguments->name, "NAME",
            "show this model's options, and the algorithms of its convolutions");
  command->add_flag("--profile", arguments->profile,
                    "print what each layer costs, as a profile for `simulate`, like the built-in "
                    "models/NAME.toml");
  add_typed(*command, "--set", arguments->set, "KEY=VALUE",
            "set an option of the model, such as width=24")
      ->allow_extra_args(false);
  add_typed(*command, "--input", arguments->input, "CxHxW",
            "channels, height and width of a sample: 1x28x28");
  add_typed(*command, "--classes", arguments->classes, "N", "number of classes");
  add_timing_options(*command, *arguments);
  choose(*command, chosen, [arguments] { return ask(*arguments); });
}

}  // namespace parajoule::cli

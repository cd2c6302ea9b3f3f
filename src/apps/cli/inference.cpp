// parajoule evaluate and parajoule predict: trained weights in use. They live in parajoule-train.

#include <memory>
#include <string>
#include <vector>

#include "apps/cli/commands.h"
#include "runs/launch/process.h"

namespace parajoule::cli {
namespace {

struct InferenceArguments {
  std::string file;
  std::vector<std::string> images;
  std::vector<std::string> set;
  std::string from;
  int top = 3;
  bool json = false;
};

[[noreturn]] void infer(const std::string& command, const InferenceArguments& arguments) {
  std::vector<std::string> words = {launch::train_program(), "--" + command,
                                    "--top=" + std::to_string(arguments.top)};
  if (arguments.json) words.emplace_back("--json");
  if (!arguments.from.empty()) words.push_back("--from=" + arguments.from);
  for (const std::string& assignment : arguments.set) words.push_back("--set=" + assignment);
  words.insert(words.end(), {"--", arguments.file});
  words.insert(words.end(), arguments.images.begin(), arguments.images.end());
  launch::become({.words = words});
}

/// Adds what both commands have.
std::shared_ptr<InferenceArguments> add_inference(CLI::App& command, Chosen& chosen) {
  auto arguments = std::make_shared<InferenceArguments>();
  command
      .add_option("experiment", arguments->file, "experiment file that the model was trained with")
      ->required()
      ->type_name("FILE");
  command
      .add_option("--from", arguments->from,
                  "take the weights from this checkpoint, run folder or experiment name (default: "
                  "the last run of this experiment)")
      ->type_name("RUN");
  command
      .add_option("--set", arguments->set, "change a setting of the experiment: resnet18.width=16")
      ->type_name("KEY=VALUE")
      ->allow_extra_args(false);
  command.add_flag("--json", arguments->json, "print JSON instead of a table");
  command.callback([arguments, name = command.get_name(), &chosen] {
    chosen = [arguments, name]() -> int { infer(name, *arguments); };
  });
  return arguments;
}

}  // namespace

void add_evaluate(CLI::App& app, Chosen& chosen) {
  add_inference(*app.add_subcommand("evaluate",
                                    "print the metrics of a trained model on the validation data"),
                chosen);
}

void add_predict(CLI::App& app, Chosen& chosen) {
  auto* command = app.add_subcommand("predict", "classify images with a trained model");
  const auto arguments = add_inference(*command, chosen);
  command->add_option("images", arguments->images, "JPEG or PNG files, or folders of them")
      ->required()
      ->type_name("IMAGE|FOLDER");
  command
      ->add_option("--top", arguments->top,
                   "number of classes to print for each image (default: 3)")
      ->type_name("N")
      ->check(CLI::Range(1, 1'000'000).description(""));
}

}  // namespace parajoule::cli

// parajoule evaluate, predict, generate and export: trained weights in use. They live in
// parajoule-train.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "apps/cli/commands.h"
#include "runs/launch/process.h"
#include "runs/terminal/number_range.h"

namespace parajoule::cli {
namespace {

struct InferenceArguments {
  std::string file;
  std::vector<std::string> images;
  std::vector<std::string> set;
  std::string from, folder, format;
  int top = 3;
  bool json = false;
  std::string prompt, tokenizer;
  int tokens = 400;
  double temperature = 0.8;
  std::uint64_t seed = 0;
  bool logits = false;
};

[[noreturn]] void infer(const std::string& command, const InferenceArguments& arguments) {
  std::vector<std::string> words = {launch::train_program(),
                                    "--" + command,
                                    "--top=" + std::to_string(arguments.top),
                                    fmt::format("--tokens={}", arguments.tokens),
                                    fmt::format("--temperature={}", arguments.temperature),
                                    fmt::format("--seed={}", arguments.seed)};
  if (!arguments.prompt.empty()) words.push_back("--prompt=" + arguments.prompt);
  if (!arguments.tokenizer.empty()) words.push_back("--tokenizer=" + arguments.tokenizer);
  if (arguments.logits) words.emplace_back("--logits");
  if (arguments.json) words.emplace_back("--json");
  if (!arguments.from.empty()) words.push_back("--from=" + arguments.from);
  if (!arguments.folder.empty()) words.push_back("--to=" + arguments.folder);
  if (!arguments.format.empty()) words.push_back("--format=" + arguments.format);
  for (const std::string& assignment : arguments.set) words.push_back("--set=" + assignment);
  words.insert(words.end(), {"--", arguments.file});
  words.insert(words.end(), arguments.images.begin(), arguments.images.end());
  launch::become({.words = words});
}

/// Adds what all these commands have.
std::shared_ptr<InferenceArguments> add_inference(CLI::App& command, Chosen& chosen) {
  auto arguments = std::make_shared<InferenceArguments>();
  add_typed(command, "experiment", arguments->file, "FILE",
            "experiment file that the model was trained with")
      ->required();
  add_typed(command, "--from", arguments->from, "RUN",
            "take the weights from this checkpoint, run folder, experiment name or pretrained "
            "model (default: the last run with these settings)");
  add_typed(command, "--set", arguments->set, "KEY=VALUE",
            "change a setting of the experiment, such as resnet18.width=16")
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
  add_typed(*command, "images", arguments->images, "IMAGE|FOLDER",
            "JPEG or PNG files, or folders of them")
      ->required();
  add_typed(*command, "--top", arguments->top, "N",
            "number of classes to print for each image (default: 3)")
      ->check(terminal::within(1, 1'000'000));
}

void add_export(CLI::App& app, Chosen& chosen) {
  auto* command = app.add_subcommand("export", "write a trained model for Transformers or timm");
  const auto arguments = add_inference(*command, chosen);
  add_typed(*command, "folder", arguments->folder, "FOLDER", "where to write it")
      ->required()
      ->check([](const std::string& name) { return name.empty() ? "must not be empty" : ""; });
  add_typed(*command, "--format", arguments->format, "NAME",
            "transformers, timm or pytorch; pytorch writes only the tensors (default: the format "
            "of the pretrained model in `start_from`, else that of a library that has the model)")
      ->transform(
          CLI::IsMember({"transformers", "timm", "pytorch"}, CLI::ignore_case).description(""));
  command->get_option("--json")->description("print JSON instead of text");
}

void add_generate(CLI::App& app, Chosen& chosen) {
  auto* command = app.add_subcommand("generate", "continue a text with a trained language model");
  const auto arguments = add_inference(*command, chosen);
  add_typed(*command, "--prompt", arguments->prompt, "TEXT",
            "the text to continue (default: a newline); without a tokenizer, give token ids");
  add_typed(*command, "--tokenizer", arguments->tokenizer, "NAME",
            "a tokenizer.json, its folder, a model in Hugging Face's cache, or `none` (default: "
            "the tokenizer stored with the training tokens, or that of the pretrained model in "
            "`start_from`)");
  add_typed(*command, "--tokens", arguments->tokens, "N", "number of new tokens (default: 400)")
      ->check(terminal::within(1, 1'000'000));
  add_typed(*command, "--temperature", arguments->temperature, "T",
            "the logits are divided by this; 0 takes the most probable token (default: 0.8)")
      ->check(terminal::within(0.0, 100.0));
  add_typed(*command, "--seed", arguments->seed, "N", "seed of the random numbers (default: 0)");
  command->add_flag("--logits", arguments->logits, "also print the logits of each new token")
      ->needs(command->get_option("--json")->description("print JSON instead of text"));
}

}  // namespace parajoule::cli

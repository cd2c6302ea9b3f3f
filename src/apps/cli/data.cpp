// parajoule data: list, check, prepare. The data sets live in parajoule-train.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "apps/cli/commands.h"
#include "runs/launch/process.h"

namespace parajoule::cli {
namespace {

struct DataArguments {
  std::string name;
  std::string folder, tokenizer;
  std::vector<std::string> set;
  std::optional<long> samples;
  std::optional<int> quality;
};

Chosen asking(const std::string& action, const std::shared_ptr<DataArguments>& arguments) {
  return [action, arguments]() -> int {
    launch::Command data{.words = {launch::train_program(), "--data=" + action}};
    auto& words = data.words;
    if (!arguments->name.empty()) words.push_back("--name=" + arguments->name);
    if (!arguments->folder.empty()) words.push_back("--to=" + arguments->folder);
    if (!arguments->tokenizer.empty()) words.push_back("--tokenizer=" + arguments->tokenizer);
    if (arguments->samples) words.push_back(fmt::format("--samples={}", *arguments->samples));
    if (arguments->quality) words.push_back(fmt::format("--quality={}", *arguments->quality));
    for (const std::string& assignment : arguments->set) words.push_back("--set=" + assignment);
    launch::become(data);
  };
}

void add_options(CLI::App& command, DataArguments& arguments) {
  command.add_option("--set", arguments.set, "set an option of the data set, such as folder=DIR")
      ->type_name("KEY=VALUE")
      ->allow_extra_args(false);
}

}  // namespace

void add_data(CLI::App& app, Chosen& chosen) {
  auto* command = app.add_subcommand("data", "list, check and prepare data sets");
  command->require_subcommand(1);
  auto arguments = std::make_shared<DataArguments>();

  auto* list = command->add_subcommand("list", "list the data sets, or one with its options");
  list->add_option("name", arguments->name, "explain this entry of the list, with its options")
      ->type_name("NAME");
  list->callback([=, &chosen] { chosen = asking("list", arguments); });

  auto* check = command->add_subcommand("check", "read every sample and list the bad ones");
  check->add_option("name", arguments->name, "the data set")->type_name("NAME")->required();
  check->add_option("folder", arguments->folder, "its folder, instead of --set folder=DIR")
      ->type_name("DIR");
  add_options(*check, *arguments);
  check->callback([=, &chosen] { chosen = asking("check", arguments); });

  auto* prepare = command->add_subcommand(
      "prepare",
      "convert files for a data set: pictures into folders of JPEGs for `images`, weather files "
      "into one time series for `weather`, text into tokens for `tokens`");
  prepare->add_option("name", arguments->name, "the data set")->type_name("NAME")->required();
  prepare->add_option("folder", arguments->folder, "new folder to write to")
      ->type_name("DIR")
      ->required();
  prepare
      ->add_option(
          "--samples", arguments->samples,
          "use at most this many samples for training, and as many for validation (default: all)")
      ->type_name("N");
  prepare->add_option("--quality", arguments->quality, "quality of the JPEGs, 1 to 100")
      ->type_name("Q");
  add_typed(*prepare, "--tokenizer", arguments->tokenizer, "NAME",
            "for text: a tokenizer.json, its folder, or a model in Hugging Face's cache");
  add_options(*prepare, *arguments);
  prepare->callback([=, &chosen] { chosen = asking("prepare", arguments); });
}

}  // namespace parajoule::cli

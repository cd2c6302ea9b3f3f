#include "apps/trainer/shown.h"

#include <map>
#include <regex>
#include <string_view>

#include <fmt/format.h>

#include "analysis/simulate/profile_file.h"
#include "apps/cli/listing.h"
#include "apps/trainer/commands.h"
#include "base/error.h"
#include "base/text.h"
#include "runs/experiment/wishes.h"
#include "training/nn/catalog.h"
#include "training/nn/convolution_choice.h"
#include "training/nn/profile.h"

namespace parajoule::trainer {
namespace {

/// 1x28x28.
std::string shape_of(const nn::Input& input, std::string_view between = "x") {
  return fmt::format("{}{}{}{}{}", input.channels, between, input.height, between, input.width);
}

nn::Input input_in(const std::string& text) {
  static const std::regex shape("([1-9][0-9]{0,4})x([1-9][0-9]{0,4})x([1-9][0-9]{0,4})");
  std::smatch found;
  if (!std::regex_match(text, found, shape))
    throw base::Error(
        base::Fault::usage,
        fmt::format("--input {}: must be channels x height x width, as in --input 3x224x224",
                    base::shown(text)));
  return {
      .channels = std::stoi(found[1]), .height = std::stoi(found[2]), .width = std::stoi(found[3])};
}

/// 25557032 -> "25,557,032".
std::string grouped(std::int64_t number) {
  std::string digits = fmt::format("{}", number);
  for (int at = int(digits.size()) - 3; at > 0; at -= 3) digits.insert(std::size_t(at), 1, ',');
  return digits;
}

std::string line_of(const nn::Model& model) {
  const auto total = nn::describe(model).total();
  const std::string shape = fmt::format("{}, {} {}", shape_of(model.usual.input),
                                        model.usual.outputs, nn::word(model.usual.output));
  return fmt::format("{:<11} {:>12} {:>14.3f} {:>15.3f}  {}\n", model.name,
                     grouped(total.parameters), double(total.forward_flops) / 1e9,
                     double(total.backward_flops) / 1e9, shape);
}

/// The options have the values of `--set`, or else their defaults.
std::string shown_model_options(const ProfileWords& words) {
  const nn::Model& model = nn::model(words.name);
  const base::Settings settings = experiment::settings_of(model.name, model.options, words.set);
  std::map<std::string, std::string, std::less<>> given;
  for (const auto& [key, entry] : settings.entries())
    if (entry.given) given.emplace(key, base::written(entry.value));
  std::vector<base::Option> options(model.options.begin(), model.options.end());
  for (base::Option& option : options)
    if (const auto found = given.find(option.name); found != given.end())
      option.fallback = found->second;
  return cli::explained({model.name, model.summary, model.paper, options}, "model");
}

/// The lines are comments, so that the output remains a part of an experiment file.
std::string shown_convolutions(CountedModel model, std::int64_t batch) {
  if (!nn::has_convolutions(model.net)) return "";
  std::string text = fmt::format(
      "\n# estimated choice of convolutions on CPUs, for batches of {} and enough memory,\n"
      "# with {}:\n",
      batch, model.description);
  constexpr std::string_view row = "# {:<22} {:>11} {:>8} {:>7} {:>7}  {}\n";
  text += fmt::format(row, "layer", "input", "filters", "kernel", "stride", "algorithm");
  for (const auto& [name, shape, algorithm] :
       nn::fastest_convolutions(nn::convolutions_of(model.net, batch), {}))
    text += fmt::format(row, name, shape_of({shape.in, shape.height, shape.width}), shape.out,
                        shape.kernel, shape.stride, algorithm->name);
  return text;
}

}  // namespace

std::string shown_models(const ProfileWords& words, std::int64_t batch) {
  if (!words.name.empty()) {
    const std::string options = shown_model_options(words);
    return options + shown_convolutions(counted_model(words), batch);
  }
  std::string text = fmt::format("{:<11} {:>12} {:>14} {:>15}  {}\n", "model", "parameters",
                                 "GFLOP forward", "GFLOP backward", "per sample of");
  for (const nn::Model& model : nn::models()) text += line_of(model);
  return text + "GFLOP: 1e9 operations; a multiply-add counts as two\n";
}

CountedModel counted_model(const ProfileWords& words) {
  const nn::Model& model = nn::model(words.name);
  const base::Settings settings = experiment::settings_of(model.name, model.options, words.set);
  const nn::Input input = words.input.empty() ? model.usual.input : input_in(words.input);
  std::int64_t outputs = words.classes.value_or(model.usual.outputs);
  nn::Net net = model.make(settings, input, int(outputs));
  if (!words.input.empty() && shape_of(input) != shape_of(net.input()))
    throw base::Error(base::Fault::usage,
                      fmt::format("--input {}: the samples of {} follow from --set context=N",
                                  words.input, model.name));
  const layout::Profile profile = nn::profile_of(net);
  if (model.usual.output == nn::Output::tokens) outputs = profile.layers.back().shape.back();
  std::string options;
  for (const auto& [key, entry] : settings.entries())
    if (entry.given) options += fmt::format("{} = {}, ", key, base::written(entry.value));
  if (options.empty()) options = "its usual options, ";
  return {net, profile, outputs,
          fmt::format("{}samples of {}, {} {}", options, shape_of(net.input(), " x "), outputs,
                      nn::word(model.usual.output))};
}

std::string model_profile(const ProfileWords& words) {
  const CountedModel model = counted_model(words);
  const std::string source = fmt::format("counted by parajoule models {} --profile: {}, float32",
                                         words.name, model.description);
  return simulate::written(model.profile, words.name, source);
}

}  // namespace parajoule::trainer

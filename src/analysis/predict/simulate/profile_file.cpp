#include "analysis/predict/simulate/profile_file.h"

#include <algorithm>
#include <functional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text.h"
#include "base/toml_string.h"
#include "base/toml_table.h"
#include "runs/experiment/keys.h"

namespace parajoule::simulate {
namespace {

std::string precision_in(base::TomlTable& table) {
  std::string precision = table.word("precision");
  std::vector<std::string_view> formats = experiment::key_of("precision")->option.choices;
  formats.emplace_back("tf32");
  if (std::ranges::find(formats, precision) == formats.end())
    table.refuse("precision", fmt::format("must be one of {}", fmt::join(formats, ", ")));
  return precision;
}

layout::Measurement measurement_of(base::TomlTable table) {
  layout::Measurement measured{table.word("device"), table.word("kind"), precision_in(table),
                               table.wholes("batch_sizes")};
  if (measured.kind != "cpu" && measured.kind != "gpu")
    table.refuse("kind", R"(must be "cpu" or "gpu")");
  const auto& sizes = measured.batch_sizes;
  if (sizes.empty() || sizes.size() > 64 ||
      std::ranges::adjacent_find(sizes, std::greater_equal()) != sizes.end())
    table.refuse("batch_sizes", "must be 1 to 64 ascending numbers");
  table.finish();
  return measured;
}

std::vector<double> times_in(base::TomlTable& layer, std::string_view key,
                             const std::optional<layout::Measurement>& measured) {
  if (!measured && layer.has(key))
    layer.refuse(key, "needs the table `measured`, with device, kind, precision and batch_sizes");
  if (!measured) return {};
  std::vector<double> times = layer.numbers(key, 0, 1e6);
  if (times.size() != measured->batch_sizes.size())
    layer.refuse(key, fmt::format("needs a time for each of measured.batch_sizes = {}, and has {}",
                                  measured->batch_sizes, times.size()));
  return times;
}

layout::Profile profile_of(base::TomlTable file) {
  constexpr double most_parameters = 1e15;
  layout::Profile profile;
  profile.name = file.word("name");
  file.word("source");
  profile.pytorch = file.flag_or("pytorch", false);
  profile.no_chain = file.word_if_given("no_chain").value_or("");
  if (file.has("measured")) profile.measured = measurement_of(file.table("measured"));
  if (file.has("precision")) profile.precision = precision_in(file);
  profile.batch_size = file.whole_or("batch_size", 1, 0);
  double parameters = 0;
  for (base::TomlTable& layer : file.tables("layers")) {
    profile.layers.push_back({.name = base::without_controls(layer.word("name")),
                              .parameters = layer.whole("parameters", 0),
                              .shape = layer.wholes("shape"),
                              .forward_flops = layer.whole("forward_flops", 0),
                              .backward_flops = layer.whole("backward_flops", 0),
                              .activation_bytes = layer.whole("activation_bytes", 0),
                              .joined = layer.flag_or("joined", false),
                              .tied = layer.flag_or("tied", false)});
    layout::LayerProfile& read = profile.layers.back();
    if (layer.has("block_output")) read.block_output = layer.wholes("block_output");
    read.frozen_bytes = layer.whole_or("frozen_bytes", 0, 0);
    read.operators = layer.whole_or("operators", 0, 1);
    read.forward_seconds = times_in(layer, "forward_seconds", profile.measured);
    read.backward_seconds = times_in(layer, "backward_seconds", profile.measured);
    parameters += double(read.parameters);
    if (parameters > most_parameters) layer.refuse("parameters", "a model may have at most 1e15");
    layer.finish();
  }
  file.finish();
  return profile;
}

std::string optional_keys(const layout::Profile& profile) {
  std::string text;
  if (!profile.no_chain.empty())
    text += fmt::format("no_chain = {}\n", base::toml_string(profile.no_chain));
  if (const auto& measured = profile.measured)
    text += fmt::format("measured = {{device = {}, kind = {}, precision = {}, batch_sizes = {}}}\n",
                        base::toml_string(measured->device), base::toml_string(measured->kind),
                        base::toml_string(measured->precision), measured->batch_sizes);
  return text;
}

std::string optional_keys(const layout::LayerProfile& layer) {
  std::string text;
  if (layer.joined) text += ", joined = true";
  if (layer.tied) text += ", tied = true";
  if (!layer.block_output.empty()) text += fmt::format(", block_output = {}", layer.block_output);
  if (!layer.forward_seconds.empty())
    text += fmt::format(", forward_seconds = [{:.4g}], backward_seconds = [{:.4g}]",
                        fmt::join(layer.forward_seconds, ", "),
                        fmt::join(layer.backward_seconds, ", "));
  return text;
}

}  // namespace

std::string written(const layout::Profile& profile, const std::string& name,
                    const std::string& source) {
  std::string text = fmt::format(
      "version = 1\nname = {}\nsource = \"\"\"{}\"\"\"\n{}\n"
      "# Per sample, in the order of the forward pass: outputs of a layer without the batch;\n"
      "# multiplying and adding one product are two operations; normalisation counts none.\n"
      "layers = [\n",
      base::toml_string(name), source, optional_keys(profile));
  for (const layout::LayerProfile& layer : profile.layers)
    text += fmt::format(
        "  {{name = {}, parameters = {}, shape = [{}], forward_flops = {}, "
        "backward_flops = {}, activation_bytes = {}{}}},\n",
        base::toml_string(layer.name), layer.parameters, fmt::join(layer.shape, ", "),
        layer.forward_flops, layer.backward_flops, layer.activation_bytes, optional_keys(layer));
  return text + "]\n";
}

layout::Profile read_profile(const std::string& path) {
  return profile_of(base::TomlTable::of_file(path));
}
layout::Profile profile_in(const std::string& text, const std::string& path) {
  return profile_of(base::TomlTable::of_text(text, path));
}

}  // namespace parajoule::simulate

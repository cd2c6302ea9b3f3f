#include "analysis/simulate/profile_file.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/toml_table.h"

namespace parajoule::simulate {
namespace {

layout::Profile profile_of(base::TomlTable file) {
  layout::Profile profile;
  file.word("name");
  file.word("source");
  for (base::TomlTable& layer : file.tables("layers")) {
    profile.layers.push_back({.name = layer.word("name"),
                              .parameters = layer.whole("parameters", 0),
                              .shape = layer.wholes("shape"),
                              .forward_flops = layer.whole("forward_flops", 0),
                              .backward_flops = layer.whole("backward_flops", 0),
                              .activation_bytes = layer.whole("activation_bytes", 0),
                              .joined = layer.flag_or("joined", false),
                              .tied = layer.flag_or("tied", false)});
    if (std::ranges::count(layer.keys(), "block_output") > 0)
      profile.layers.back().block_output = layer.wholes("block_output");
    layer.finish();
  }
  file.finish();
  return profile;
}

}  // namespace

std::string written(const layout::Profile& profile, const std::string& name,
                    const std::string& source) {
  std::string text = fmt::format(
      "version = 1\nname = \"{}\"\nsource = \"\"\"{}\"\"\"\n\n"
      "# Per sample, in the order of the forward pass: outputs of a layer without the batch;\n"
      "# multiplying and adding one product are two operations; normalisation counts none.\n"
      "layers = [\n",
      name, source);
  for (const layout::LayerProfile& layer : profile.layers)
    text += fmt::format(
        "  {{name = \"{}\", parameters = {}, shape = [{}], forward_flops = {}, "
        "backward_flops = {}, activation_bytes = {}{}{}{}}},\n",
        layer.name, layer.parameters, fmt::join(layer.shape, ", "), layer.forward_flops,
        layer.backward_flops, layer.activation_bytes, layer.joined ? ", joined = true" : "",
        layer.tied ? ", tied = true" : "",
        layer.block_output.empty() ? "" : fmt::format(", block_output = {}", layer.block_output));
  return text + "]\n";
}

layout::Profile read_profile(const std::string& path) {
  return profile_of(base::TomlTable::of_file(path));
}
layout::Profile profile_in(const std::string& text, const std::string& path) {
  return profile_of(base::TomlTable::of_text(text, path));
}

}  // namespace parajoule::simulate

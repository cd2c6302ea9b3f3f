#include "metering/meter/amd_visible.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <numeric>
#include <optional>
#include <string_view>

#include <fmt/format.h>

#include "base/parse.h"
#include "base/text.h"

namespace parajoule::meter {

namespace {

using Places = std::vector<std::size_t>;

/// A word as one of the two layers reads it: the place of its GPU in the list, if it has one.
using WordReader = std::function<std::optional<std::size_t>(std::string_view word)>;

bool has_front(std::string_view whole, std::string_view front) {
  return base::lower_case(whole).starts_with(base::lower_case(front));
}

std::optional<std::size_t> read_by_rocr(std::string_view text, std::span<const std::string> names) {
  const std::string word(base::trimmed(text));
  if (word.starts_with('G') || word.starts_with('g')) {
    constexpr std::size_t shortest = 5;  // GPU- and a digit
    const auto named = [&](const std::string& name) { return has_front(name, word); };
    if (word.size() < shortest || std::ranges::count_if(names, named) != 1) return {};
    return std::size_t(std::ranges::find_if(names, named) - names.begin());
  }
  constexpr int as_written = 0;  // also 0x1, as C has them
  char* end = nullptr;
  const long number = std::strtol(word.c_str(), &end, as_written);
  const bool whole = !word.empty() && *end == '\0';
  if (!whole || number < 0 || std::size_t(number) >= names.size()) return {};
  return std::size_t(number);
}

std::optional<std::size_t> read_by_hip(std::string_view word, std::span<const std::string> names) {
  if (word.find("GPU-") != word.npos) {
    const auto found = std::ranges::find_if(
        names, [&](const std::string& name) { return name.find(word) != name.npos; });
    if (found == names.end()) return {};
    return std::size_t(found - names.begin());
  }
  const std::size_t number = base::parse_number<std::size_t>(word).value_or(0);
  if (number >= names.size() || word != std::to_string(number)) return {};
  return number;
}

std::vector<std::string_view> words_between_commas(std::string_view text) {
  std::vector<std::string_view> words;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t comma = std::min(text.find(',', at), text.size());
    words.push_back(text.substr(at, comma - at));
    at = comma + 1;
  }
  return words;
}

struct VisibleList {
  std::string_view name;
  std::string_view text;
  WordReader read;
  bool repeats_end_it;
};

/// The places that a text names, up to the word that ends it.
Places chosen(const VisibleList& variable, std::vector<std::string>& remarks) {
  Places places;
  for (const std::string_view word : words_between_commas(variable.text)) {
    const auto place = variable.read(word);
    const bool repeated = place && std::ranges::find(places, *place) != places.end();
    if (repeated && !variable.repeats_end_it) continue;
    if (!place || repeated) {
      remarks.push_back(
          fmt::format("{}: '{}' in '{}' is {}: ROCm then hides everything from there on",
                      variable.name, word, variable.text, repeated ? "there twice" : "not a GPU"));
      break;
    }
    places.push_back(*place);
  }
  return places;
}

/// The variable that HIP goes by, if there is one.
std::optional<VisibleList> of_hip(const GpuVariables& variables,
                                  const std::vector<std::string>& left) {
  const auto read = [&left](std::string_view word) { return read_by_hip(word, left); };
  if (variables.hip && !variables.hip->empty())
    return VisibleList{"HIP_VISIBLE_DEVICES", *variables.hip, read, false};
  if (variables.cuda && !variables.cuda->empty())
    return VisibleList{"CUDA_VISIBLE_DEVICES", *variables.cuda, read, false};
  return {};
}

}  // namespace

VisibleAmdGpus visible_amd_gpus(const GpuVariables& variables, std::span<const std::string> names) {
  VisibleAmdGpus visible;
  visible.gpus.resize(names.size());
  std::iota(visible.gpus.begin(), visible.gpus.end(), std::size_t(0));
  if (variables.rocr)
    visible.gpus = chosen({"ROCR_VISIBLE_DEVICES", *variables.rocr,
                           [&](std::string_view word) { return read_by_rocr(word, names); }, true},
                          visible.remarks);
  std::vector<std::string> left;
  for (const std::size_t gpu : visible.gpus) left.push_back(names[gpu]);
  const auto hip = of_hip(variables, left);
  // What ROCR has hidden altogether needs no word on top.
  if (!hip || left.empty()) return visible;
  Places gpus;
  for (const std::size_t place : chosen(*hip, visible.remarks)) gpus.push_back(visible.gpus[place]);
  // Slurm may write one number of the node into both variables (gres.conf, Flags). No HIP program
  // works with that, but the GPUs are the run's.
  const bool both = variables.rocr && hip->name.starts_with("CUDA");
  if (!gpus.empty() || !both) visible.gpus = std::move(gpus);
  return visible;
}

}  // namespace parajoule::meter

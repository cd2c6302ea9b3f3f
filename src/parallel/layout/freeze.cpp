#include "parallel/layout/freeze.h"

#include <algorithm>
#include <charconv>
#include <cstdint>

#include <fmt/format.h>
#include <fnmatch.h>

#include "base/error.h"
#include "base/nearest.h"
#include "base/text.h"

namespace parajoule::layout {
namespace {

/// The nearest parameter or module, or else the outermost modules.
std::string near_parameters(std::string_view pattern, std::span<const std::string> parameters) {
  std::vector<std::string_view> all(parameters.begin(), parameters.end()), outermost;
  for (const std::string_view name : parameters) {
    outermost.push_back(name.substr(0, name.find('.')));
    for (std::size_t end = 0; end < name.size(); ++end)
      if (name[end] == '.') all.push_back(name.substr(0, end));
  }
  outermost.erase(std::unique(outermost.begin(), outermost.end()), outermost.end());
  return base::hint(pattern, base::nearest(pattern, all) ? all : outermost);
}

/// To a shell, `[0-10]` is one digit. Here, a range that ends above 9 means its numbers.
bool matches_name(const std::string& pattern, const std::string& name) {
  const auto shell = [&](const std::string& one) {
    return fnmatch(one.c_str(), name.c_str(), 0) == 0;
  };
  const char* const end = pattern.data() + pattern.size();
  for (std::size_t at = pattern.find('['); at != pattern.npos; at = pattern.find('[', at + 1)) {
    std::uint16_t first = 0, last = 0;
    const char* const dash = std::from_chars(&pattern[at + 1], end, first).ptr;
    const char* const close = *dash == '-' ? std::from_chars(dash + 1, end, last).ptr : end;
    if (*close != ']' || last < 10) continue;
    for (int number = first; number <= last; ++number) {
      const std::string prefix = pattern.substr(0, at) + std::to_string(number);
      if (shell(prefix + '*') && matches_name(prefix + (close + 1), name)) return true;
    }
    return false;
  }
  return shell(pattern) || shell(pattern + ".*");
}

}  // namespace

std::vector<bool> frozen_by(std::span<const std::string> patterns,
                            std::span<const std::string> parameters) {
  std::vector<bool> frozen(parameters.size());
  for (const std::string& given : patterns) {
    const std::string pattern = given.substr(given.starts_with('!') ? 1 : 0);
    const auto matches = [&](const std::string& name) { return matches_name(pattern, name); };
    if (std::ranges::none_of(parameters, matches))
      throw base::Error(base::Fault::usage,
                        fmt::format("freeze: '{}' matches no parameter or module{}",
                                    base::shown(pattern), near_parameters(pattern, parameters)));
    for (std::size_t i = 0; i < parameters.size(); ++i)
      if (matches(parameters[i])) frozen[i] = pattern == given;
  }
  if (patterns.empty() || std::ranges::contains(frozen, !frozen.front())) return frozen;
  const std::string& last = parameters.back();
  throw base::Error(
      base::Fault::usage,
      fmt::format(R"(freeze: {} parameter is frozen; ["*", "!{}"] trains only the last layer)",
                  frozen.front() ? "every" : "no", last.substr(0, last.rfind('.'))));
}

/// A layer has one product for the gradient of its matrix, and all but the first have another for
/// that of their input. A last layer without weights uses the matrix of the first.
void shorten_backward(Profile& profile) {
  bool trained_before = false;
  for (LayerProfile& layer : profile.layers) {
    const LayerProfile& first = profile.layers.front();
    const bool borrows = &layer == &profile.layers.back() && layer.weights() == 0;
    const LayerProfile& owner = borrows ? first : layer;
    layer.has_backward = trained_before || layer.parameters > 0;
    const int products =
        int(trained_before) + int(layer.has_backward && owner.parameters >= owner.frozen);
    const int before = &layer == &first ? 1 : 2;
    layer.backward_flops = layer.backward_flops * products / before;
    if (layer.forward_flops > 0 || !layer.has_backward)
      for (double& seconds : layer.backward_seconds) seconds *= double(products) / before;
    trained_before = layer.has_backward;
  }
}

}  // namespace parajoule::layout

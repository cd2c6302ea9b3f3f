#include "runs/launch/difference.h"

#include <set>

#include <fmt/format.h>

#include "base/setting_texts.h"
#include "base/shell.h"

namespace parajoule::launch {
namespace {

bool is_of_a_table(const std::string& key) { return key.find('.') != key.npos; }

}  // namespace

std::vector<Difference> differences(std::string_view here, std::string_view there) {
  if (here == there) return {};
  auto first = base::settings_in_lines(here);
  auto second = base::settings_in_lines(there);
  std::set<std::string> keys;
  for (const auto* settings : {&first, &second}) {
    for (const auto& [key, value] : *settings) keys.insert(key);
  }
  std::vector<Difference> found;
  for (const bool of_a_table : {false, true}) {
    for (const std::string& key : keys) {
      if (is_of_a_table(key) == of_a_table && first[key] != second[key])
        found.push_back({key, first[key], second[key]});
    }
  }
  return found;
}

std::optional<Difference> difference(std::string_view here, std::string_view there) {
  const std::vector<Difference> all = differences(here, there);
  return all.empty() ? std::nullopt : std::optional(all.front());
}

std::string settings_to_add(const std::vector<Difference>& changed) {
  std::vector<std::string> words;
  for (const Difference& each : changed)
    if (!each.here.empty())
      words.insert(words.end(), {"--set", fmt::format("{}={}", each.key, each.here)});
  return base::shell_command(words);
}

std::string setting_text(const std::string& key, const std::string& value) {
  return value.empty() ? fmt::format("no `{}`", key) : fmt::format("{} = {}", key, value);
}

}  // namespace parajoule::launch

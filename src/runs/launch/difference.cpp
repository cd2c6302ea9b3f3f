#include "runs/launch/difference.h"

#include <map>
#include <set>
#include <sstream>

#include <fmt/format.h>

#include "base/public_names.h"
#include "base/shell.h"

namespace parajoule::launch {
namespace {

std::map<std::string, std::string> settings_in(std::string_view text) {
  constexpr std::string_view equals = " = ";
  std::map<std::string, std::string> settings;
  std::istringstream lines{std::string(text)};
  for (std::string line; std::getline(lines, line);) {
    const std::size_t at = line.find(equals);
    if (at != line.npos) settings[line.substr(0, at)] = line.substr(at + equals.size());
  }
  return settings;
}

bool is_of_a_table(const std::string& key) { return key.find('.') != key.npos; }

}  // namespace

std::vector<Difference> differences(std::string_view here, std::string_view there) {
  if (here == there) return {};
  auto first = settings_in(here);
  auto second = settings_in(there);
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
      words.insert(words.end(),
                   {"--set", fmt::format("{}={}", base::public_name(each.key), each.here)});
  return base::shell_command(words);
}

std::string as_stored(std::string_view stored, std::string_view settings, std::string_view usual) {
  const auto known = settings_in(stored);
  const auto unset = settings_in(usual);
  std::string text;
  for (std::string_view rest = settings; !rest.empty();) {
    const std::string_view line = rest.substr(0, rest.find('\n') + 1);
    rest.remove_prefix(line.size());
    const std::string key(line.substr(0, line.find(" = ")));
    if (known.contains(key) || !unset.contains(key)) text += line;
  }
  return text;
}

std::string setting_text(const std::string& key, const std::string& value) {
  const std::string name = base::public_name(key);
  return value.empty() ? fmt::format("no `{}`", name) : fmt::format("{} = {}", name, value);
}

}  // namespace parajoule::launch

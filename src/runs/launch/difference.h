#pragma once

// What differs between two experiments, in their words.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace parajoule::launch {

/// A key with what it is here and there; empty where it is not set.
struct Difference {
  std::string key;
  std::string here;
  std::string there;
};

/// In the order of the keys, those of a table last: what it is about may not be chosen, which says
/// more. Both texts are settings, a line each: `key = value`.
std::vector<Difference> differences(std::string_view here, std::string_view there);
/// The first of them.
std::optional<Difference> difference(std::string_view here, std::string_view there);

/// What a command that reads settings as `there` needs for those of `here`, as words to be pasted
/// at its end: "--set epochs=3 --set seed=1".
std::string settings_to_add(const std::vector<Difference>& changed);

/// "epochs = 3".
std::string setting_text(const std::string& key, const std::string& value);

}  // namespace parajoule::launch

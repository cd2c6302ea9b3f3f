#pragma once

// Settings as files keep them.

#include <map>
#include <string>
#include <string_view>

namespace parajoule::base {

/// Values as `written` gives them, by keys such as `epochs` and `sgd.momentum`.
using SettingTexts = std::map<std::string, std::string>;

/// Each setting has a line: `key = value`.
std::string lines_of(const SettingTexts& settings);
SettingTexts settings_in_lines(std::string_view lines);
/// Whether a file of such lines is empty, was cut within a line, or was overwritten with zeros.
bool are_lines_damaged(std::string_view lines);

}  // namespace parajoule::base

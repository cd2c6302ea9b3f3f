#include "base/setting_texts.h"

#include <sstream>

#include <fmt/format.h>

namespace parajoule::base {

std::string lines_of(const SettingTexts& settings) {
  std::string lines;
  for (const auto& [key, value] : settings) lines += fmt::format("{} = {}\n", key, value);
  return lines;
}

SettingTexts settings_in_lines(std::string_view lines) {
  constexpr std::string_view equals = " = ";
  SettingTexts settings;
  std::istringstream text{std::string(lines)};
  for (std::string line; std::getline(text, line);) {
    if (line.ends_with('\r')) line.pop_back();
    if (const std::size_t at = line.find(equals); at != std::string::npos)
      settings[line.substr(0, at)] = line.substr(at + equals.size());
  }
  return settings;
}

bool are_lines_damaged(std::string_view lines) {
  return !lines.ends_with('\n') || lines.contains('\0');
}

}  // namespace parajoule::base

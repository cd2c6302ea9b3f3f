#include "base/shell.h"

#include <algorithm>

namespace parajoule::base {

std::string shell_word(std::string_view text) {
  constexpr std::string_view plain = "_-+=:,./@^%";
  const auto bare = [&](char sign) {
    return (sign >= '0' && sign <= '9') || (sign >= 'a' && sign <= 'z') ||
           (sign >= 'A' && sign <= 'Z') || plain.contains(sign);
  };
  if (!text.empty() && std::ranges::all_of(text, bare)) return std::string(text);
  std::string word = "'";
  for (const char sign : text) word += sign == '\'' ? std::string("'\\''") : std::string(1, sign);
  return word + "'";
}

std::string shell_command(const std::vector<std::string>& words) {
  std::string command;
  for (const std::string& word : words) command += (command.empty() ? "" : " ") + shell_word(word);
  return command;
}

std::vector<std::string> shell_words(std::string_view command) {
  std::vector<std::string> words;
  bool quoted = false, begun = false;
  for (std::size_t i = 0; i < command.size(); ++i) {
    const char sign = command[i];
    if (!quoted && sign == ' ') {
      begun = false;
      continue;
    }
    if (!begun) words.emplace_back();
    begun = true;
    if (sign == '\'')
      quoted = !quoted;
    else if (!quoted && sign == '\\' && i + 1 < command.size())
      words.back() += command[++i];
    else
      words.back() += sign;
  }
  return words;
}

}  // namespace parajoule::base

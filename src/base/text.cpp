#include "base/text.h"

#include <fmt/format.h>

#include "base/secrets.h"
#include "base/utf8.h"

namespace parajoule::base {
namespace {

bool is_control(char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; }

}  // namespace

std::string escaped(std::string_view text) {
  std::string line;
  for (const char c : text) {
    if (c == '\n')
      line += "\\n";
    else if (c == '\t')
      line += "\\t";
    else if (is_control(c))
      line += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
    else
      line += c;
  }
  return line;
}

std::string shown(std::string_view text, std::size_t most) {
  std::string line;
  for (std::size_t end = 0; end < text.size();) {
    const Sign sign = first_sign(text.substr(end));
    end += sign.bytes.size();
    if (end > most) return line + "...";
    line += sign.code ? escaped(sign.bytes)
                      : fmt::format("\\x{:02x}", static_cast<unsigned char>(sign.bytes[0]));
  }
  return line;
}

std::string without_controls(std::string_view text) {
  std::string plain(text);
  for (char& sign : plain)
    if (static_cast<unsigned char>(sign) < 0x20 || sign == 0x7f) sign = ' ';
  return plain;
}

std::string one_line(std::string_view text) {
  // A message may quote a command line, and ends up in the logs of jobs.
  std::string line = without_controls(without_secrets(text));
  while (line.ends_with(' ')) line.pop_back();
  return line;
}

}  // namespace parajoule::base

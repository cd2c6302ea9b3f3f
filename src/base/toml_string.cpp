#include "base/toml_string.h"

#include <sstream>

#include "base/toml.h"

namespace parajoule::base {
namespace {

std::string toml_formatted(const std::string& text, toml::format_flags flags) {
  std::ostringstream out;
  out << toml::toml_formatter(toml::value<std::string>(text), flags);
  return out.str();
}

}  // namespace

std::string toml_string(const std::string& text) {
  return toml_formatted(text, toml::format_flags::allow_unicode_strings);
}

std::string toml_multiline_string(const std::string& text) {
  return toml_formatted(
      text, toml::toml_formatter::default_flags & ~toml::format_flags::allow_literal_strings);
}

}  // namespace parajoule::base

#pragma once

#include <cstdlib>
#include <functional>
#include <string>

#include <fmt/format.h>

namespace parajoule::terminal {

/// For options that take a number from `least` to `most`; the range of CLI11 lets `nan` through.
inline std::function<std::string(const std::string&)> within(double least, double most) {
  return [least, most](const std::string& text) {
    char* end = nullptr;
    const double number = std::strtod(text.c_str(), &end);
    const bool is_one = !text.empty() && end == text.c_str() + text.size();
    if (is_one && number >= least && number <= most) return std::string();
    return fmt::format("'{}' is not a number from {} to {}", text, least, most);
  };
}

}  // namespace parajoule::terminal

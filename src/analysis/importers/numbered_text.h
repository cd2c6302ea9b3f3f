#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace parajoule::importers {

/// A file written anew, in which each line keeps its number, so that messages name the right one.
class NumberedText {
 public:
  /// `number` counts from 1, and is greater than the one before.
  void put(std::size_t number, std::string_view line) {
    text_.append(number - number_, '\n').append(line);
    number_ = number;
  }
  /// Without a line end behind the last line.
  const std::string& text() const { return text_; }

 private:
  std::string text_;
  std::size_t number_ = 1;
};

}  // namespace parajoule::importers

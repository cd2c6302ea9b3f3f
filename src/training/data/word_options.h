#pragma once

// The options of data sets that take a string, for programs that do not link the catalog.

#include <algorithm>
#include <array>
#include <string_view>

namespace parajoule::data {

/// A test compares this list with the catalog.
inline bool is_word_option(std::string_view key) {
  constexpr auto keys = std::to_array<std::string_view>(
      {"background", "ending", "folder", "ground_truth", "orientation", "path", "training",
       "training_labels", "training_pictures", "type", "validation", "validation_labels",
       "validation_pictures"});
  return std::ranges::find(keys, key) != keys.end();
}

}  // namespace parajoule::data

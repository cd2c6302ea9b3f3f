#pragma once

// Listing a million files on a cluster's file system takes minutes, so lists are kept: beside what
// they list, or where that cannot be written in the user's cache.

#include <filesystem>
#include <optional>
#include <string_view>
#include <vector>

#include "base/environment.h"
#include "training/data/picture_list.h"

namespace parajoule::data {

/// The list of one folder or tar.
class KeptList {
 public:
  /// Beside it as .NAME.parajoule, or in $XDG_CACHE_HOME/parajoule (~/.cache/parajoule).
  KeptList(const std::filesystem::path& of, const base::Environment& environment);

  /// None unless it was written whole, for the same `state` of what it lists.
  std::optional<PictureList> read(std::string_view state) const;

  /// Where it can. Many ranks may do so at once: the last one's stays.
  void write(std::string_view state, const PictureList& list) const;

 private:
  std::vector<std::filesystem::path> places_;
};

}  // namespace parajoule::data

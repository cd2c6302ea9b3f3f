#pragma once

#include <filesystem>

#include "base/descriptor.h"

namespace parajoule::weather {

/// A folder that is filled whole or not at all, also if we are killed meanwhile: what is written
/// lies in a hidden folder within until it is kept. The same work begun again takes the place of
/// what was left; one of two at the same time is refused.
class NewFolder {
 public:
  /// Throws Error{usage} if there is something in it or somebody else fills it, Error{environment}
  /// if it cannot be made.
  explicit NewFolder(std::filesystem::path folder);
  /// What was not kept is gone.
  ~NewFolder();
  NewFolder(const NewFolder&) = delete;
  NewFolder& operator=(const NewFolder&) = delete;

  /// Where to write for now.
  const std::filesystem::path& path() const { return unfinished_; }

  /// All is written. `last` comes last: without it the folder is not taken for what it is to be.
  void keep(const std::filesystem::path& last);

 private:
  std::filesystem::path folder_;
  std::filesystem::path unfinished_;
  bool made_ = false;  ///< the folder itself
  base::Descriptor lock_;
};

}  // namespace parajoule::weather

#pragma once

// The folder of a page, which may also hold files of the user. A hidden manifest lists the files
// that the last page wrote, with their checksums. Only those are ever replaced or removed.

#include <filesystem>
#include <set>
#include <string>

#include "base/descriptor.h"

namespace parajoule::report {

/// Paths within the folder, such as "tables/runs.csv".
using PageFiles = std::set<std::string>;

/// Throws Error{usage} if one of `files` exists and is not as a page has left it, and
/// Error{environment} if the folder cannot be made or written to.
void check_page_folder(const std::filesystem::path& folder, const PageFiles& files);

/// Lets a page write `files` for as long as it lives. Another page waits for its end.
class PageFolder {
 public:
  /// Removes the former page's figures, and its other files that are not among `files`. Throws as
  /// `check_page_folder`, before it has changed anything.
  PageFolder(std::filesystem::path folder, PageFiles files);
  /// Notes the checksums of the files that exist by now, also if writing them has failed.
  ~PageFolder();
  PageFolder(const PageFolder&) = delete;
  PageFolder& operator=(const PageFolder&) = delete;

 private:
  std::filesystem::path folder_;
  PageFiles files_;
  base::Descriptor lock_;
};

}  // namespace parajoule::report

#pragma once

// Which pictures lie in a folder or a tar, of which class they are, and their bytes.

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/environment.h"
#include "training/data/picture_list.h"
#include "training/data/read_file.h"

namespace parajoule::data {

/// FOLDER/CLASS/FILE, FOLDER/FILE without classes, or a tar of either (tar.h). Hidden names
/// (find_files.h) are left out.
class ImageIndex {
 public:
  /// Takes the list that was kept (`KeptList`) while it is still true: while the folders of the
  /// classes, or the tar, have not been changed since. Otherwise lists anew. Throws Error{input} if
  /// there is no such folder or tar, or a class holds a folder or nothing.
  explicit ImageIndex(const std::filesystem::path& path,
                      const base::Environment& environment = base::environment);

  std::int64_t size() const { return list_.size(); }
  /// Sorted; none if the pictures lie in no folders of classes.
  std::vector<std::string> class_names() const;
  /// Samples go by class, classes and files by name.
  std::int64_t label(std::int64_t index) const { return list_.label(index); }
  std::string_view name(std::int64_t index) const { return list_.file(index); }
  /// Of a picture in a tar, what it is called in messages.
  std::filesystem::path file(std::int64_t index) const;
  /// Its bytes. Throws as OpenFile does.
  void read(std::int64_t index, std::vector<std::uint8_t>& into) const;

  const std::filesystem::path& path() const { return path_; }
  /// Whether the list that was kept was true, for tests.
  bool kept() const { return kept_; }

 private:
  std::filesystem::path path_;
  std::optional<OpenFile> tar_;
  PictureList list_;
  bool kept_ = false;
};

/// The names of the folders in `folder`, sorted, without hidden ones; of the
/// classes of a tar. Throws Error{input} if there is no such folder or none in it.
std::vector<std::string> classes_in(const std::filesystem::path& folder);

}  // namespace parajoule::data

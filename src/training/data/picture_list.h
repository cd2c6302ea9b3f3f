#pragma once

// Which pictures there are: a list of millions that is small to hold and quick to read.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace parajoule::data {

/// Files by class. In a tar each has its place; files of folders have none.
class PictureList {
 public:
  /// In a tar.
  struct Place {
    std::uint64_t begin = 0;
    std::uint64_t bytes = 0;
  };

  /// What is added from now on is of this class.
  void begin_class(std::string name);
  void add(std::string_view file, std::optional<Place> place = {});

  std::int64_t size() const { return std::int64_t(ends_.size()); }
  /// Samples go by class, in this order.
  const std::vector<std::string>& class_names() const { return class_names_; }
  std::int64_t label(std::int64_t index) const;
  std::string_view file(std::int64_t index) const;
  /// Only of files in a tar.
  Place place(std::int64_t index) const;

  /// All of it as fields that end with a zero byte, which no file name holds.
  std::string text() const;
  /// None if that is not what `text` gave.
  static std::optional<PictureList> of(std::string_view text);

 private:
  std::vector<std::string> class_names_;
  std::vector<std::int64_t> class_ends_;  // sample behind the last of each class
  std::string files_;                     // all names end to end
  std::vector<std::uint64_t> ends_;       // of each in it
  std::vector<Place> places_;
};

}  // namespace parajoule::data

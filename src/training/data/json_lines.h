#pragma once

// JSON Lines (jsonlines.org): each line is an object, of which one field has a document's text.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "training/data/read_file.h"

namespace parajoule::data {

/// Reads the documents from the byte `begin` on, and holds one line at a time.
class JsonLines {
 public:
  JsonLines(const std::filesystem::path& path, std::uint64_t begin, std::string field)
      : file_(path), field_(std::move(field)), read_(begin) {}

  /// Whether the next line is an object that has the field, or is followed by more lines. That
  /// tells JSON Lines from a JSON file. It uses up these lines.
  bool recognise();

  /// The next text. Throws Error{input} that names a line without one.
  std::optional<std::string> next();
  /// The byte at which the next line begins.
  std::uint64_t position() const { return read_ - (held_.size() - used_); }

 private:
  /// The next line that is not blank; empty at the end.
  std::string_view line();
  [[noreturn]] void refuse_line(const std::string& why) const;

  OpenFile file_;
  std::string field_, held_;
  std::uint64_t read_;    ///< bytes of the file up to the end of `held_`
  std::size_t used_ = 0;  ///< bytes of `held_`
  std::int64_t number_ = 0;
};

}  // namespace parajoule::data

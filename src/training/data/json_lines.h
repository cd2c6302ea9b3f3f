#pragma once

// JSON Lines (jsonlines.org): each line is an object, of which one field has a document's text.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "training/data/read_file.h"

namespace parajoule::data {

/// How many lines have a text, and how many are bad documents, which are skipped.
struct LineCounts {
  std::int64_t good = 0, bad = 0;
  std::string first_fault = {};  ///< "web.jsonl: line 7 has no string ..."

  void add(const LineCounts& other);
  /// Throws Error{input} if more than ten and more than 1 % are bad, or at least half.
  void need_few_bad() const;
  std::string warning() const;
};

/// Reads the documents from the byte `begin` on, and holds one line at a time.
class JsonLines {
 public:
  JsonLines(const std::filesystem::path& path, std::uint64_t begin, std::string field)
      : file_(path), field_(std::move(field)), read_(begin) {}

  /// Whether the next line is an object that has the field, or is followed by more lines. That
  /// tells JSON Lines from a JSON file. It uses up these lines.
  bool recognise();

  /// The next text. Lines without one are skipped. Throws Error{input} for a line beyond 64 MiB, or
  /// once `too_many` have been skipped.
  std::optional<std::string> next(std::int64_t too_many = INT64_MAX);
  /// The lines that `next` has read.
  const LineCounts& counts() const { return counts_; }
  /// The byte at which the next line begins.
  std::uint64_t position() const { return read_ - (held_.size() - used_); }

 private:
  /// The next line that is not blank; empty at the end.
  std::string_view line();

  OpenFile file_;
  std::string field_, held_;
  std::uint64_t read_;    ///< bytes of the file up to the end of `held_`
  std::size_t used_ = 0;  ///< bytes of `held_`
  std::int64_t number_ = 0;
  LineCounts counts_;
};

}  // namespace parajoule::data

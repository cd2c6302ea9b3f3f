#pragma once

// The parts of a workbook, read as they are unpacked: one of a million rows never lies in memory.

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/tables/zip.h"

namespace parajoule::tables {

/// The value of an attribute; empty: there is none.
class Attributes {
 public:
  explicit Attributes(const char** pairs) : pairs_(pairs) {}
  std::string_view operator[](std::string_view name) const;

 private:
  const char** pairs_;
};

/// Names of elements come without their namespace.
struct Elements {
  std::function<void(std::string_view name, const Attributes&)> begin;
  std::function<void(std::string_view name)> end = [](std::string_view) {};
  std::function<void(std::string_view text)> text = [](std::string_view) {};
};

/// A packed file of OOXML.
class Package {
 public:
  /// `bytes` must outlive it. Throws Error{input} that names `file` if it cannot be unpacked.
  Package(std::string_view bytes, std::string file);

  /// Gives the elements of a part. False: there is no such part. Throws Error{input} for one that
  /// is damaged or unpacks to more than a workbook of this size can hold, and what `elements`
  /// throw.
  bool read(const std::string& part, const Elements& elements);

  bool has(std::string_view part) const { return find(part) != nullptr; }

  const std::string& file() const { return file_; }
  /// Bytes that its parts, and the texts made of them, may have.
  std::size_t most_bytes() const { return (std::size_t(16) << 20) + 200 * bytes_.size(); }

 private:
  const ZipMember* find(std::string_view part) const;

  std::string_view bytes_;
  std::string file_;
  std::vector<ZipMember> members_;
};

}  // namespace parajoule::tables

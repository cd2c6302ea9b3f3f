#pragma once

// One archive in one file. docs/inside-formats.md has the bytes.

#include <array>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/archive.h"

namespace parajoule::train {

/// What identifies a file that has been written: its length and the checksum over all of it.
struct Written {
  std::uint64_t bytes = 0;
  std::uint32_t checksum = 0;
  bool operator==(const Written&) const = default;
};

/// Writes `file` so that, whatever happens and whenever, either the old file is there or the whole
/// new one: a temporary file beside it (`file` + ".part"), fsync, read back and compared, rename,
/// fsync of the folder. Holds no second copy of the archive. Throws Error{environment} that names
/// the file and the sizes if the disk is full or fails; the old file is untouched then and the
/// temporary one removed.
Written write_archive(const std::filesystem::path& file, const base::Archive& archive);

/// Throws Error{input} in one line if the file is cut short, damaged, or not a file of ours, and
/// Error{environment} if it cannot be read at all. Takes no more memory than the file is long.
base::Archive read_archive(const std::filesystem::path& file);

/// Reads all of it, checks it like `read_archive`, and keeps nothing.
Written verify_archive(const std::filesystem::path& file);

/// The same, with entries that read from the file on demand, even after it was removed or replaced.
struct Opened {
  base::Archive content;
  Written written;
};
Opened open_archive(const std::filesystem::path& file);

/// A copy in a nameless file beside `file`. It reads each entry once, in order and in chunks.
/// Throws as `write_archive`.
base::Archive spool(const base::Archive& archive, const std::filesystem::path& file);

// What stands at the front of a checkpoint file: header and table.

/// CRC-32 as in zip, gzip and PNG, going on from `checksum`.
std::uint32_t checksum_of(std::span<const std::byte> bytes, std::uint32_t checksum = 0);

/// The checksum of two pieces one after the other, the second of `bytes` bytes.
std::uint32_t joined_checksum(std::uint32_t first, std::uint32_t second, std::uint64_t bytes);

/// Where one entry of the archive lies in the file.
struct Slot {
  std::string name;
  base::Element element = base::Element::byte;
  std::vector<std::int64_t> shape;
  std::uint64_t offset = 0;  ///< of its first byte in the file
  std::uint64_t bytes = 0;
  std::uint32_t checksum = 0;
  bool operator==(const Slot&) const = default;
};

/// The whole file, but for the entries' bytes.
struct Table {
  std::uint64_t file_bytes = 0;
  std::vector<Slot> slots;  ///< in the order of their offsets, and of their names

  static Table of(const base::Archive& archive);

  /// Header and table: what the file begins with.
  std::vector<std::byte> encoded() const;

  bool operator==(const Table&) const = default;
};

/// The first bytes of a file, which say how long the table is.
struct Header {
  static constexpr std::size_t bytes = 40;
  std::uint64_t file_bytes = 0;
  std::uint64_t table_bytes = 0;
  std::uint32_t entries = 0;
  std::uint32_t table_checksum = 0;
};

/// Of a file of `file_bytes` bytes that begins with `front`: its first `Header::bytes` bytes, or
/// all it has. `name` stands in the errors. Throws Error{input}: cut short, damaged, of a newer
/// version, or not a checkpoint at all, and then what it seems to be.
Header decode_header(std::string_view name, std::span<const std::byte> front,
                     std::uint64_t file_bytes);

/// `bytes`: the `header.table_bytes` bytes after the header. Throws Error{input}; what it returns
/// fits into the file, entry after entry.
Table decode_table(std::string_view name, const Header& header, std::span<const std::byte> bytes);

}  // namespace parajoule::train

#pragma once

// The format of a file, recognised by its first bytes and never by its name.

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <string_view>

namespace parajoule::base {

enum class FileKind : std::uint8_t {
  unknown,  ///< also plain text, and numbers without a header
  lfs_pointer,
  compressed,
  zip,     ///< also what torch.save writes
  pickle,  ///< only two bytes tell, so a file without a header can look like one
  checkpoint,
  safetensors,
  gguf,
  npy,
  hdf5,
  netcdf,  ///< the classic format; NetCDF-4 is HDF5
  grib,
  sqlite,
  columns,  ///< Parquet or Arrow
  llmc_tokens,
  lit_tokens,
  megatron_index,
  json_lines,  ///< or other JSON that begins with an object or a list of them
  jpeg,
  png,
};

struct FileFormat {
  FileKind kind = FileKind::unknown;
  std::string_view name;  ///< for messages: "an HDF5 file"; empty if unknown
  /// What all readers say after the name of a file that only stands for its content: a pointer of
  /// Git LFS, or a compressed file. Empty for all others.
  std::string_view obstacle = {};
};

/// So many bytes are enough for `file_format`.
constexpr std::size_t format_bytes = 64;

FileFormat file_format(std::string_view head);

/// What is no regular file, or cannot be read, is `unknown`.
FileKind file_kind(const std::filesystem::path& file);

}  // namespace parajoule::base

#pragma once

// The safetensors format: the length of a header in 8 bytes, the header as JSON, and the tensors,
// little-endian and row by row.

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "base/archive.h"
#include "training/data/read_file.h"

namespace parajoule::data {

struct StoredTensor {
  std::string dtype;  ///< "F32", "BF16", "U16", "I64"
  std::vector<std::int64_t> shape;
  std::uint64_t offset = 0, bytes = 0;  ///< in the file
};

/// Each tensor lies within the file, and has the bytes that its type and shape need. Throws
/// Error{input}.
std::map<std::string, StoredTensor> safetensors_header(const OpenFile& file);

/// The tensors of a file, of all files in an index, or of a model's folder. The entries read from
/// the files on demand; a tensor that is not float32, float64, float16 or bfloat16 is a row of
/// bytes. Throws Error{input}, for a pickle with the way to convert it.
base::Archive open_safetensors(const std::filesystem::path& path);

/// The file appears whole or not at all. Throws Error{environment}.
void write_safetensors(const std::filesystem::path& file, const base::Archive& tensors);

}  // namespace parajoule::data

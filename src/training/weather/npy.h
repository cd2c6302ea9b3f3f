#pragma once

// NumPy's files of one array (.npy, versions 1 to 3), with floats or integers in the
// order of C. Format: numpy/lib/format.py.

#include <cstdint>
#include <filesystem>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace parajoule::weather {

struct NpyHeader {
  std::vector<std::int64_t> shape;
  std::size_t element = 4;  ///< bytes of one value, little-endian
  std::size_t begin = 0;    ///< where the values begin, in bytes
  bool is_signed = true;

  std::int64_t count() const;
};

enum class NpyValues : std::uint8_t { floats, integers };

/// Of the first bytes of a file; `most_header` are always enough. Throws Error{input} that says
/// what is wrong, without the file's name.
NpyHeader npy_header(std::string_view bytes, NpyValues values = NpyValues::floats);
constexpr std::size_t most_npy_header = 1 << 16;

/// What a file of float32 of this shape begins with.
std::string npy_beginning(std::span<const std::int64_t> shape);

struct NpyArray {
  std::vector<std::int64_t> shape;
  std::vector<float> values;
};

/// Throws Error{input} that names the file, Error{environment}.
NpyArray read_npy(const std::filesystem::path& path);
void write_npy(const std::filesystem::path& path, std::span<const std::int64_t> shape,
               std::span<const float> values);

}  // namespace parajoule::weather

#include "training/weather/npy.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <numeric>

#include <fmt/format.h>

#include "base/error.h"
#include "base/text.h"
#include "training/weather/positioned_file.h"

namespace parajoule::weather {

namespace {

using namespace std::string_literals;
using namespace std::string_view_literals;

constexpr std::string_view magic = "\x93NUMPY"sv;
constexpr std::size_t aligned_to = 64;
constexpr std::int64_t most_values = std::int64_t(1) << 48;

[[noreturn]] void refuse_npy(const std::string& why) { throw base::Error(base::Fault::input, why); }

/// What stands behind 'key': in the text of a Python dictionary.
std::string_view behind(std::string_view dictionary, std::string_view key) {
  const std::size_t at = dictionary.find(fmt::format("'{}':", key));
  if (at == dictionary.npos) refuse_npy(fmt::format("a .npy file without '{}'", key));
  return base::trimmed(dictionary.substr(at + key.size() + 3));
}

/// (1, 21, 1, 1)
std::vector<std::int64_t> shape_in(std::string_view text) {
  std::vector<std::int64_t> shape;
  std::int64_t count = 1;
  if (!text.starts_with('(')) refuse_npy("a .npy file without a shape");
  text.remove_prefix(1);
  while (!(text = base::trimmed(text)).starts_with(')')) {
    std::int64_t extent = 0;
    const auto [end, failed] = std::from_chars(text.begin(), text.end(), extent);
    if (failed != std::errc{} || extent < 0 || (extent > 0 && count > most_values / extent))
      refuse_npy("a .npy file with an invalid shape");
    if (extent > 0) count *= extent;
    shape.push_back(extent);
    text = base::trimmed(text.substr(std::size_t(end - text.begin())));
    if (text.starts_with(',')) text.remove_prefix(1);
  }
  return shape;
}

std::size_t element_in(std::string_view text, NpyValues values) {
  const bool floats = values == NpyValues::floats;
  for (const char* type :
       {"'<f4'", "'<f8'", "'|u1'", "'<u2'", "'<u4'", "'<u8'", "'|i1'", "'<i2'", "'<i4'", "'<i8'"})
    if (text.starts_with(type) && (type[2] == 'f') == floats) return std::size_t(type[3] - '0');
  refuse_npy(fmt::format("a .npy file of {}; it must contain little-endian {}",
                         base::shown(text.substr(0, text.find(','))),
                         floats ? "float32 or float64" : "integers"));
}

}  // namespace

std::int64_t NpyHeader::count() const {
  return std::accumulate(shape.begin(), shape.end(), std::int64_t(1), std::multiplies<>());
}

NpyHeader npy_header(std::string_view bytes, NpyValues values) {
  constexpr std::size_t before_1 = 10, before_2 = 12;  // magic, version, length of the dictionary
  if (!bytes.starts_with(magic) || bytes.size() < before_2) refuse_npy("not a .npy file of NumPy");
  const auto byte = [&](std::size_t at) { return std::size_t(std::uint8_t(bytes[at])); };
  const bool first = byte(magic.size()) == 1;
  const std::size_t before = first ? before_1 : before_2;
  std::size_t length = byte(8) | byte(9) << 8;
  if (!first) length |= byte(10) << 16 | byte(11) << 24;
  if (length > bytes.size() - before) refuse_npy("a .npy file that is cut short in its header");
  const std::string_view dictionary = bytes.substr(before, length);
  if (!behind(dictionary, "fortran_order").starts_with("False"))
    refuse_npy("a .npy file in Fortran order; save numpy.ascontiguousarray(...) of it");
  return {.shape = shape_in(behind(dictionary, "shape")),
          .element = element_in(behind(dictionary, "descr"), values),
          .begin = before + length,
          .is_signed = behind(dictionary, "descr")[2] != 'u'};
}

std::string npy_beginning(std::span<const std::int64_t> shape) {
  std::string extents;
  for (const std::int64_t extent : shape) extents += fmt::format("{}, ", extent);
  std::string dictionary =
      fmt::format("{{'descr': '<f4', 'fortran_order': False, 'shape': ({}), }}", extents);
  constexpr std::size_t before = 10;
  const std::size_t whole = (before + dictionary.size()) / aligned_to * aligned_to + aligned_to;
  dictionary.resize(whole - before - 1, ' ');
  dictionary += '\n';
  const std::size_t length = dictionary.size();
  return std::string(magic) + "\x01\x00"s + char(length & 0xff) + char(length >> 8) + dictionary;
}

NpyArray read_npy(const std::filesystem::path& path) {
  const PositionedFile file(path, PositionedFile::For::reading);
  try {
    std::string beginning(std::min(most_npy_header, std::size_t(file.size())), '\0');
    file.read(0, std::as_writable_bytes(std::span(beginning)));
    const NpyHeader header = npy_header(beginning);
    if (std::uint64_t(file.size()) < header.begin + std::uint64_t(header.count()) * header.element)
      refuse_npy("a .npy file that is cut short");
    NpyArray array{.shape = header.shape,
                   .values = std::vector<float>(std::size_t(header.count()))};
    if (header.element == sizeof(float)) {
      file.read(std::int64_t(header.begin), std::as_writable_bytes(std::span(array.values)));
    } else {
      std::vector<double> values(array.values.size());
      file.read(std::int64_t(header.begin), std::as_writable_bytes(std::span(values)));
      std::ranges::transform(values, array.values.begin(), [](double v) { return float(v); });
    }
    return array;
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::input) throw;
    refuse_npy(fmt::format("{}: {}", path.string(), error.what()));
  }
}

void write_npy(const std::filesystem::path& path, std::span<const std::int64_t> shape,
               std::span<const float> values) {
  const PositionedFile file(path, PositionedFile::For::writing);
  const std::string beginning = npy_beginning(shape);
  file.write(0, std::as_bytes(std::span(beginning)));
  file.write(std::int64_t(beginning.size()), std::as_bytes(values));
}

}  // namespace parajoule::weather

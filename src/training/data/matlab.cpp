// MathWorks, "MAT-File Format", chapter "Level 5 MAT-Files": elements of a tag (type, bytes) and
// data, which may be elements again.
#include "training/data/matlab.h"

#include <algorithm>
#include <cstring>
#include <optional>

#include <zlib.h>

#include "base/error.h"

namespace parajoule::data {

namespace {

using Bytes = std::span<const std::uint8_t>;

constexpr std::size_t header_bytes = 128, tag_bytes = 8;
constexpr std::size_t most_unpacked = 16 << 20;  // the devkit's table has one million bytes

// types of data
constexpr std::uint32_t signed_8 = 1, unsigned_8 = 2, signed_16 = 3, unsigned_16 = 4, signed_32 = 5,
                        unsigned_32 = 6, single = 7, double_precision = 9, array = 14, packed = 15,
                        utf_16 = 17;
// classes of arrays
constexpr std::uint32_t a_struct = 2, a_text = 4;

[[noreturn]] void refuse(const char* why) { throw base::Error(base::Fault::input, why); }

template <class Number>
Number read(Bytes bytes, std::size_t at = 0) {
  if (bytes.size() < at + sizeof(Number)) refuse("a MATLAB file that is cut short");
  Number number;
  std::memcpy(&number, bytes.data() + at, sizeof number);
  return number;
}

struct Element {
  std::uint32_t type = 0;
  Bytes data;
};

/// Takes the first element off `left`. One of up to four bytes may lie in its own tag.
Element next(Bytes& left) {
  const auto type = read<std::uint32_t>(left);
  const bool small = type >> 16 != 0;
  const std::size_t begin = small ? tag_bytes / 2 : tag_bytes;
  const std::size_t bytes = small ? type >> 16 : read<std::uint32_t>(left, tag_bytes / 2);
  const std::size_t room = small ? tag_bytes / 2 : left.size() - std::min(begin, left.size());
  if (bytes > room || left.size() < tag_bytes) refuse("a MATLAB file that is cut short");
  const Element element{type & 0xffff, left.subspan(begin, bytes)};
  const std::size_t padding = element.type == packed ? 0 : (tag_bytes - bytes % 8) % 8;
  left = left.subspan(small ? tag_bytes : std::min(begin + bytes + padding, left.size()));
  return element;
}

std::vector<std::uint8_t> unpacked(Bytes bytes) {
  std::vector<std::uint8_t> all;
  for (uLongf room = std::max<uLongf>(4 * bytes.size(), 4096); room <= most_unpacked; room *= 2) {
    all.resize(room);
    uLongf count = room;
    const int code = uncompress(all.data(), &count, bytes.data(), bytes.size());
    all.resize(count);
    if (code == Z_OK) return all;
    if (code != Z_BUF_ERROR) refuse("a MATLAB file whose compressed data is damaged");
  }
  refuse("a MATLAB file that has more than a table of classes");
}

struct Array {
  std::uint32_t kind = 0;
  std::size_t count = 1;
  std::string name = {};
  Bytes rest = {};  ///< what is in it
};

/// None for an empty one, which has not even a kind.
std::optional<Array> array_of(const Element& element) {
  if (element.type != array || element.data.empty()) return std::nullopt;
  Array found{.rest = element.data};
  found.kind = read<std::uint32_t>(next(found.rest).data) & 0xff;
  for (Bytes sizes = next(found.rest).data; sizes.size() >= 4; sizes = sizes.subspan(4))
    found.count *= read<std::uint32_t>(sizes);
  const Bytes name = next(found.rest).data;
  found.name.assign(name.begin(), name.end());
  return found;
}

/// Integers may be stored smaller than they are.
std::optional<double> number(const Element& element) {
  if (element.data.empty()) return std::nullopt;
  switch (element.type) {
    case signed_8:
      return read<std::int8_t>(element.data);
    case unsigned_8:
      return read<std::uint8_t>(element.data);
    case signed_16:
      return read<std::int16_t>(element.data);
    case unsigned_16:
      return read<std::uint16_t>(element.data);
    case signed_32:
      return read<std::int32_t>(element.data);
    case unsigned_32:
      return read<std::uint32_t>(element.data);
    case single:
      return read<float>(element.data);
    case double_precision:
      return read<double>(element.data);
    default:
      return std::nullopt;
  }
}

/// Of letters of two bytes, the lower one: names of classes are plain ASCII.
std::string text(const Element& element) {
  const std::size_t width = element.type == unsigned_16 || element.type == utf_16 ? 2 : 1;
  std::string text;
  for (std::size_t at = 0; at < element.data.size(); at += width) text += char(element.data[at]);
  return text;
}

std::vector<std::string> field_names(Bytes& left) {
  const auto length = read<std::uint32_t>(next(left).data);
  const Bytes all = next(left).data;
  if (length == 0) refuse("a MATLAB table whose fields have no names");
  std::vector<std::string> names;
  for (std::size_t at = 0; at + length <= all.size(); at += length) {
    const auto begin = all.begin() + std::ptrdiff_t(at);
    names.emplace_back(begin, std::find(begin, begin + std::ptrdiff_t(length), 0));
  }
  return names;
}

std::vector<MatlabRow> rows(Array table) {
  const std::vector<std::string> names = field_names(table.rest);
  std::vector<MatlabRow> rows;
  for (std::size_t i = 0; i < table.count && !names.empty(); ++i) {
    MatlabRow& row = rows.emplace_back();
    for (const std::string& name : names) {
      auto cell = array_of(next(table.rest));
      if (!cell || cell->kind == a_struct || cell->rest.empty()) continue;
      const Element value = next(cell->rest);
      if (cell->kind == a_text)
        row.texts[name] = text(value);
      else if (const auto single_number = number(value); single_number && cell->count == 1)
        row.numbers[name] = *single_number;
    }
  }
  return rows;
}

}  // namespace

std::vector<MatlabRow> matlab_table(Bytes file, std::string_view name) {
  if (file.size() < header_bytes || file[header_bytes - 2] != 'I' || file[header_bytes - 1] != 'M')
    refuse("not a little-endian MATLAB 5 file");
  for (Bytes left = file.subspan(header_bytes); !left.empty();) {
    Element element = next(left);
    std::vector<std::uint8_t> memory;
    if (element.type == packed) {
      memory = unpacked(element.data);
      Bytes inner = memory;
      element = next(inner);
    }
    if (auto found = array_of(element); found && found->name == name && found->kind == a_struct)
      return rows(std::move(*found));
  }
  return {};
}

}  // namespace parajoule::data

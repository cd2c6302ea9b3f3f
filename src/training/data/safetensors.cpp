#include "training/data/safetensors.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <fstream>
#include <memory>
#include <optional>
#include <set>

#include <fmt/format.h>

#include "base/error.h"
#include "base/json.h"
#include "base/text.h"

namespace parajoule::data {
namespace {

namespace fs = std::filesystem;

/// A header of this size describes over 100,000 tensors.
constexpr std::uint64_t most_header_bytes = 1 << 24;
using HeaderLength = std::array<std::uint8_t, 8>;

/// The first number in a type's name counts its bits. Only BOOL has none.
int bits_of(std::string_view dtype) {
  int bits = 8;
  dtype.remove_prefix(std::min(dtype.find_first_of("123456789"), dtype.size()));
  std::from_chars(dtype.data(), dtype.data() + dtype.size(), bits);
  return bits;
}

bool are_sizes(const nlohmann::json& list) {
  return list.is_array() && std::all_of(list.begin(), list.end(), [](const nlohmann::json& one) {
           return one.is_number_unsigned() && one.get<std::uint64_t>() < std::uint64_t{1} << 48;
         });
}

std::optional<StoredTensor> stored_tensor(nlohmann::json& row, std::uint64_t data_begin) {
  if (!row.is_object() || !row["dtype"].is_string() || !are_sizes(row["shape"])) return {};
  const nlohmann::json& ends = row["data_offsets"];
  if (!are_sizes(ends) || ends.size() != 2 || ends[0] > ends[1]) return {};
  const std::uint64_t begin = ends[0], end = ends[1];
  StoredTensor tensor{row["dtype"], row["shape"], data_begin + begin, end - begin};
  double bits = bits_of(tensor.dtype);
  for (const std::int64_t size : tensor.shape) bits *= double(size);
  if (bits != 8 * double(tensor.bytes)) return {};
  return tensor;
}

}  // namespace

std::map<std::string, StoredTensor> safetensors_header(const OpenFile& file) {
  HeaderLength front{};
  file.read(0, front);
  const auto length = std::bit_cast<std::uint64_t>(front);
  if (length > most_header_bytes || front.size() + length > file.size())
    refuse(file.path(), fmt::format("is not a whole safetensors file: it has {} bytes, and claims "
                                    "a header of {} (at most {} are allowed)",
                                    file.size(), length, most_header_bytes));
  std::vector<std::uint8_t> text(length);
  file.read(front.size(), text);
  nlohmann::json header = base::parse_json(std::string(text.begin(), text.end()));
  if (!header.is_object()) refuse(file.path(), "is not a safetensors file: its header is not JSON");
  header.erase("__metadata__");
  std::map<std::string, StoredTensor> tensors;
  for (const auto& [name, row] : header.items()) {
    const auto tensor = stored_tensor(row, front.size() + length);
    if (!tensor)
      refuse(file.path(), fmt::format("is damaged: the type, shape and offsets of {} do not agree",
                                      base::shown(name, 200)));
    if (const std::uint64_t end = tensor->offset + tensor->bytes; end > file.size())
      refuse(file.path(),
             fmt::format("is cut short: it has {} bytes, but {} ends at {}; download it again",
                         file.size(), base::shown(name, 200), end));
    tensors.emplace(name, *tensor);
  }
  return tensors;
}

}  // namespace parajoule::data

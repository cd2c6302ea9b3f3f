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
#include "base/file_kind.h"
#include "base/find_files.h"
#include "base/model_config.h"
#include "base/shell.h"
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

/// The format has no checksum, so only this shows that bytes were inserted.
bool fill_exactly(const std::map<std::string, StoredTensor>& tensors, std::uint64_t begin,
                  std::uint64_t end) {
  std::multiset<std::pair<std::uint64_t, std::uint64_t>> places;
  for (const auto& [name, tensor] : tensors) places.emplace(tensor.offset, tensor.bytes);
  for (const auto& [offset, bytes] : places) {
    if (offset != begin) return false;
    begin += bytes;
  }
  return begin == end;
}

/// The names are in the order of base::Element.
constexpr std::array<std::string_view, 6> dtypes = {"F32", "F64", "F16", "BF16", "I64", "U8"};

/// Whether the file is an index. Formats of weights that cannot be read are refused.
bool is_index(const OpenFile& file) {
  using enum base::FileKind;
  const base::FileFormat format = file.format();
  if (format.kind == pickle || format.kind == zip)
    data::refuse(
        file.path(),
        fmt::format("looks like a pickle, which can run code and is never opened; convert it: "
                    "python -c 'import sys, torch, safetensors.torch as s; w = torch.load("
                    "sys.argv[1], \"cpu\", weights_only=True); w = w.get(\"state_dict\", "
                    "w.get(\"model\", w)); s.save_file({{k: v.contiguous().clone() for k, v in "
                    "w.items()}}, sys.argv[2])' {}",
                    base::shell_command(
                        {file.path(), fs::path(file.path()).replace_extension(".safetensors")})));
  if (format.kind == gguf || format.kind == hdf5)
    data::refuse(file.path(), fmt::format("is {}; weights must be safetensors", format.name));
  return format.kind == json_lines || file.path().extension() == ".json";
}

/// Transformers looks for the first two names in this order. A pickle is found only to be refused.
fs::path weights_in_folder(const fs::path& folder) {
  std::error_code error;
  for (const char* name : {"model.safetensors", "model.safetensors.index.json"})
    if (fs::exists(fs::symlink_status(folder / name, error))) return folder / name;
  std::set<fs::path> files, pickles;
  for (const fs::path& file : base::entries_of(folder)) {
    const auto is = [&](const char* end) { return base::has_ending(file.native(), end); };
    if (is(".safetensors")) files.insert(file);
    if (file.filename().string().starts_with("pytorch_model") || is(".pth") || is(".pt"))
      pickles.insert(file);
  }
  if (files.size() > 1)
    data::refuse(folder,
                 "has several safetensors files, but no model.safetensors.index.json; download "
                 "that, or name a file that has the whole model");
  if (!files.empty()) return *files.begin();
  if (pickles.contains(folder / "pytorch_model.bin")) return folder / "pytorch_model.bin";
  if (!pickles.empty()) return *pickles.begin();
  data::refuse(folder,
               "has no model.safetensors; download it with `hf download NAME model.safetensors`");
}

std::set<fs::path> indexed_files(const fs::path& index) {
  nlohmann::json content = base::read_config(index);
  if (!content.is_object() || !content["weight_map"].is_object())
    data::refuse(index,
                 "is no index of safetensors files, since it has no weight_map; name its folder");
  std::set<fs::path> files;
  for (const nlohmann::json& name : content["weight_map"]) {
    if (!name.is_string() || fs::path(name.get<std::string>()).has_parent_path())
      data::refuse(index, "its weight_map must name files in the same folder");
    files.insert(index.parent_path() / name.get<std::string>());
  }
  return files;
}

base::Archive::Entry entry_of(const std::shared_ptr<OpenFile>& file, const StoredTensor& tensor) {
  const auto source = [file, begin = tensor.offset](std::size_t offset, std::span<std::byte> to) {
    const std::span into(static_cast<std::uint8_t*>(static_cast<void*>(to.data())), to.size());
    if (file->read(begin + offset, into) < to.size())
      data::refuse(file->path(), "has become shorter");
  };
  const auto element = base::Element(std::ranges::find(dtypes, tensor.dtype) - dtypes.begin());
  if (element < base::Element::int64) return {element, tensor.shape, {}, source};
  return {base::Element::byte, {std::int64_t(tensor.bytes)}, {}, source};
}

}  // namespace

std::map<std::string, StoredTensor> safetensors_header(const OpenFile& file) {
  HeaderLength front{};
  file.read(0, front);
  const auto length = std::bit_cast<std::uint64_t>(front);
  if (length >> 48 != 0)
    data::refuse(file.path(), fmt::format("is not a safetensors file: it begins with '{}'",
                                          base::shown(file.text(0, 20))));
  if (length > most_header_bytes || front.size() + length > file.size())
    data::refuse(file.path(),
                 fmt::format("is not a whole safetensors file: it has {} bytes, and claims "
                             "a header of {} (at most {} are allowed)",
                             file.size(), length, most_header_bytes));
  nlohmann::json header = base::parse_json(file.text(front.size(), length));
  if (!header.is_object())
    data::refuse(file.path(), "is not a safetensors file: its header is not JSON");
  header.erase("__metadata__");
  std::map<std::string, StoredTensor> tensors;
  for (const auto& [name, row] : header.items()) {
    const auto tensor = stored_tensor(row, front.size() + length);
    if (!tensor)
      data::refuse(file.path(),
                   fmt::format("is damaged: the type, shape and offsets of {} do not agree",
                               base::shown(name, 200)));
    if (const std::uint64_t end = tensor->offset + tensor->bytes; end > file.size())
      data::refuse(
          file.path(),
          fmt::format("is cut short: it has {} bytes, but {} ends at {}; download it again",
                      file.size(), base::shown(name, 200), end));
    tensors.emplace(name, *tensor);
  }
  if (!fill_exactly(tensors, front.size() + length, file.size()))
    data::refuse(file.path(),
                 "is damaged: its tensors overlap, or do not fill it; download it again");
  return tensors;
}

base::Archive open_safetensors(const fs::path& path) {
  std::error_code error;
  const fs::path named = fs::is_directory(path, error) ? weights_in_folder(path) : path;
  base::Archive tensors;
  for (const fs::path& part : is_index(OpenFile(named)) ? indexed_files(named) : std::set{named}) {
    const auto file = std::make_shared<OpenFile>(part);
    if (is_index(*file)) data::refuse(part, "is JSON, not a safetensors file");
    for (const auto& [name, tensor] : safetensors_header(*file))
      if (!tensors.entries().emplace(name, entry_of(file, tensor)).second)
        data::refuse(named, fmt::format("two of its files have {}", base::shown(name, 200)));
  }
  return tensors;
}

void write_safetensors(const fs::path& file, const base::Archive& tensors) {
  // Wider elements come first, and the header is padded, so that every tensor is aligned.
  std::multimap<std::size_t, std::string, std::greater<>> names;
  for (const auto& [name, entry] : tensors.entries())
    names.emplace(base::bytes_of(entry.element), name);
  nlohmann::json header = {{"__metadata__", {{"format", "pt"}}}};
  std::size_t end = 0;
  for (const auto& [width, name] : names) {
    const base::Archive::Entry& entry = tensors.at(name);
    end += entry.size();
    header[name] = {{"dtype", dtypes.at(std::size_t(entry.element))},
                    {"shape", entry.shape},
                    {"data_offsets", {end - entry.size(), end}}};
  }
  std::string text = base::json_text(header);
  text.resize((text.size() + 7) / 8 * 8, ' ');
  const fs::path part = file.string() + ".part";
  std::ofstream out(part, std::ios::binary);
  out.write(std::bit_cast<std::array<char, 8>>(text.size()).data(), 8) << text;
  for (const auto& [width, name] : names) {
    const base::Archive::Entry& entry = tensors.at(name);
    for (std::size_t done = 0; out && done < entry.size(); done += text.size()) {
      text.resize(std::min(entry.size() - done, 4 * base::Archive::chunk_bytes));
      entry.read(done, std::as_writable_bytes(std::span(text)));
      out << text;
    }
  }
  out.close();
  if (out && std::rename(part.c_str(), file.c_str()) == 0) return;
  const std::string why = std::generic_category().message(errno);
  std::error_code ignored;
  fs::remove(part, ignored);
  throw base::Error(base::Fault::environment,
                    fmt::format("{}: cannot be written: {}", file.string(), why));
}

}  // namespace parajoule::data

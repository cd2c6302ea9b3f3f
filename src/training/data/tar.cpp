// POSIX.1-2017, pax, "ustar Interchange Format" and "pax Extended Header"; long names and numbers
// in base 256 as GNU tar writes them (its manual, "Basic Tar Format").
#include "training/data/tar.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
#include <functional>
#include <iterator>
#include <map>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"
#include "base/find_files.h"
#include "training/data/file_names.h"

namespace parajoule::data {

namespace {

constexpr std::uint64_t block_bytes = 512;
constexpr std::uint64_t most_name_bytes = 1 << 16;  // and of all that a pax header says
using Block = std::array<std::uint8_t, block_bytes>;

/// A file in a tar.
struct Entry {
  std::string name;
  PictureList::Place place;
};

[[noreturn]] void refuse(const OpenFile& tar, std::uint64_t at, std::string_view why) {
  throw base::Error(base::Fault::input,
                    fmt::format("{}: {} at byte {}", tar.path().string(), why, at));
}

/// A field of a header: up to its first zero byte.
std::string_view field(const Block& block, std::size_t begin, std::size_t length) {
  const std::string_view whole(reinterpret_cast<const char*>(block.data()) + begin, length);
  return whole.substr(0, whole.find('\0'));
}

std::uint64_t octal(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  std::uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value, 8);
  return value;
}

/// Octal, or with the first bit set base 256.
std::uint64_t size_of(const Block& block) {
  constexpr std::size_t begin = 124, length = 12;
  if ((block[begin] & 0x80) == 0) return octal(field(block, begin, length));
  return std::accumulate(block.begin() + begin + length - 8, block.begin() + begin + length,
                         std::uint64_t(0),
                         [](std::uint64_t sum, std::uint8_t byte) { return sum << 8 | byte; });
}

/// The sum of all bytes, those of the sum itself taken for spaces.
bool is_header(const Block& block) {
  constexpr std::size_t begin = 148, length = 8;
  std::uint64_t sum = std::accumulate(block.begin(), block.end(), std::uint64_t(0));
  for (std::size_t i = begin; i < begin + length; ++i) sum = sum - block[i] + ' ';
  return sum == octal(field(block, begin, length));
}

std::string name_of(const Block& block) {
  const std::string_view name = field(block, 0, 100), before = field(block, 345, 155);
  const bool posix = field(block, 257, 6) == "ustar";
  return posix && !before.empty() ? fmt::format("{}/{}", before, name) : std::string(name);
}

/// What headers of other kinds say of the file that follows.
struct Said {
  std::optional<std::string> name;
  std::optional<std::uint64_t> bytes;

  /// Records "LENGTH KEY=VALUE\n".
  void take(std::string_view records) {
    while (!records.empty()) {
      std::size_t length = 0;
      const auto [end, failed] =
          std::from_chars(records.data(), records.data() + records.size(), length);
      const std::size_t digits = std::size_t(end - records.data());
      if (failed != std::errc{} || length < digits + 2 || length > records.size()) return;
      const std::string_view record = records.substr(digits + 1, length - digits - 2);
      records.remove_prefix(length);
      const std::string_view value = record.substr(std::min(record.find('=') + 1, record.size()));
      if (record.starts_with("path=")) name = value.substr(0, value.find('\0'));
      if (record.starts_with("size="))
        std::from_chars(value.data(), value.data() + value.size(), bytes.emplace());
    }
  }
};

/// Walks over the headers of a tar that lies in `range` of a file.
class Walk {
 public:
  Walk(const OpenFile& tar, PictureList::Place range, std::function<void(Entry)> found)
      : tar_(tar), at_(range.begin), end_(range.begin + range.bytes), found_(std::move(found)) {
    while (take_next()) {
    }
  }

 private:
  bool take_next() {
    Block block;
    if (end_ - at_ < block_bytes || tar_.read(at_, block) < block_bytes) {
      refuse(tar_, at_, "cut short");
    }
    if (std::ranges::all_of(block, [](std::uint8_t byte) { return byte == 0; })) return false;
    if (!is_header(block)) refuse(tar_, at_, "not the header of a tar file");
    const std::uint64_t begin = at_ + block_bytes;
    const std::uint64_t bytes = said_.bytes.value_or(size_of(block));
    if (bytes > end_ - begin) refuse(tar_, at_, "the file in it is cut short");
    take(block, {begin, bytes});
    at_ = std::min(end_, begin + (bytes + block_bytes - 1) / block_bytes * block_bytes);
    return true;
  }

  void take(const Block& block, PictureList::Place place) {
    switch (block[156]) {
      case 'L':
        said_.name = text(place);
        said_.name->resize(std::min(said_.name->find('\0'), said_.name->size()));
        return;
      case 'x':
        return said_.take(text(place));
      case '0':
      case '\0':
        found_({said_.name.value_or(name_of(block)), place});
        break;
      case '1':
      case '2':
      case 'S':
        refuse(tar_, at_, "unpack it and give the folder, because it has a link or a sparse file");
      default:  // folders, and what holds for all files
        break;
    }
    said_ = {};
  }

  std::string text(PictureList::Place place) const {
    if (place.bytes > most_name_bytes) refuse(tar_, at_, "a file name that is too long");
    std::string text(place.bytes, '\0');
    tar_.read(place.begin, {reinterpret_cast<std::uint8_t*>(text.data()), text.size()});
    return text;
  }

  const OpenFile& tar_;
  std::uint64_t at_;
  const std::uint64_t end_;
  std::function<void(Entry)> found_;
  Said said_;
};

/// What lies in which folder.
std::pair<std::string_view, std::string_view> folder_and_file(std::string_view path) {
  const std::size_t slash = path.rfind('/');
  if (slash == path.npos) return {"", path};
  const std::string_view folder = path.substr(0, slash);
  return {folder.substr(folder.rfind('/') + 1), path.substr(slash + 1)};
}

/// Files by the path of their folder, which ends with a slash unless it is empty.
using Folders = std::map<std::string, std::vector<Entry>>;

/// A tar in the tar counts as a folder.
Folders folders_of(const OpenFile& tar) {
  Folders folders;
  Walk(tar, {0, tar.size()}, [&](const Entry& entry) {
    std::string_view path = entry.name;
    if (path.starts_with("./")) path.remove_prefix(2);
    const std::string_view file = folder_and_file(path).second;
    if (base::is_hidden(file)) return;
    if (!file.ends_with(".tar"))
      return folders[std::string(path.substr(0, path.size() - file.size()))].push_back(
          {std::string(file), entry.place});
    const std::string folder = fmt::format("{}/", path.substr(0, path.size() - 4));
    Walk(tar, entry.place, [&](const Entry& inner) {
      const auto [within, name] = folder_and_file(inner.name);
      if (!base::is_hidden(within) && !base::is_hidden(name))
        folders[folder].push_back({std::string(name), inner.place});
    });
  });
  if (folders.empty()) return folders;
  // All of it may have been packed from below a hidden folder, such as ~/.cache.
  const std::string first = folders.begin()->first;
  const auto differs = std::ranges::mismatch(first, folders.rbegin()->first).in1;
  const std::size_t common = std::string_view(first.begin(), differs).rfind('/') + 1;
  std::erase_if(folders,
                [&](const auto& each) { return base::is_hidden(each.first.substr(common)); });
  return folders;
}

/// The deepest folders are the classes. What lies beside them is left out, as in folders.
void keep_classes(const OpenFile& tar, Folders& folders) {
  const auto depth = [](const std::string& folder) { return std::ranges::count(folder, '/'); };
  std::string deepest;
  for (const auto& each : folders)
    if (depth(each.first) > depth(deepest)) deepest = each.first;
  std::erase_if(folders, [&](const auto& each) {
    if (depth(each.first) == depth(deepest)) return false;
    if (!deepest.starts_with(each.first) &&
        std::ranges::any_of(each.second, has_image_ending, &Entry::name))
      data::refuse(tar.path(), fmt::format("has files at different depths, in {} and in {}; the "
                                           "folder of a class may contain only files",
                                           each.first, deepest));
    return true;
  });
}

/// Classes of the same name are merged, which would train on the validation images.
void refuse_both_sets(const OpenFile& tar, const Folders& folders) {
  std::string training, held_out;
  for (const auto& each : folders) {
    const std::string path = each.first.substr(0, each.first.size() - 1);
    const std::string above(folder_and_file(path).first);
    const auto has = [&](const char* word) { return strcasestr(above.c_str(), word) != nullptr; };
    if (has("train"))
      training = above;
    else if (has("val") || has("test"))
      held_out = above;
  }
  if (!training.empty() && !held_out.empty())
    data::refuse(tar.path(),
                 fmt::format("contains both {} and {}; unpack it, or make a tar of each", training,
                             held_out));
}

}  // namespace

PictureList list_tar(const OpenFile& tar) {
  tar.format();
  Folders folders = folders_of(tar);
  keep_classes(tar, folders);
  refuse_both_sets(tar, folders);
  std::map<std::string_view, std::vector<Entry>> classes;
  for (auto& [folder, files] : folders)
    std::ranges::move(std::exchange(files, {}),
                      std::back_inserter(classes[folder_and_file(folder).first]));
  PictureList list;
  for (auto& [name, files] : classes) {
    std::ranges::sort(files, {}, &Entry::name);
    list.begin_class(std::string(classes.size() == 1 ? "" : name));
    for (const Entry& entry : files) list.add(entry.name, entry.place);
  }
  return list;
}

}  // namespace parajoule::data

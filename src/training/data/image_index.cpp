#include "training/data/image_index.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <zlib.h>

#include "base/environment.h"
#include "base/error.h"
#include "base/find_files.h"
#include "base/fnv.h"
#include "training/data/file_names.h"
#include "training/data/picture_list.h"
#include "training/data/tar.h"

namespace parajoule::data {

namespace {

// Listing a million files on a cluster's file system takes minutes, so lists are kept: beside what
// they list, or where that cannot be written in the user's cache.

/// The list of one folder or tar.
class KeptList {
 public:
  /// Beside it as .NAME.parajoule, or in $XDG_CACHE_HOME/parajoule (~/.cache/parajoule).
  KeptList(const std::filesystem::path& of, const base::Environment& environment);

  /// None unless it was written whole, for the same `state` of what it lists.
  std::optional<PictureList> read(std::string_view state) const;

  /// Where it can. Many ranks may do so at once: the last one's stays.
  void write(std::string_view state, const PictureList& list) const;

 private:
  std::vector<std::filesystem::path> places_;
};

using namespace std::string_view_literals;

/// A file is this; what was listed, as it was then; the list; the checksum of all that goes before.
constexpr std::string_view first_field = "parajoule list of images, version 3\0"sv;
constexpr std::size_t checksum_digits = 8;

std::string checksum(std::string_view text) {
  return fmt::format("{:08x}",
                     crc32_z(0, reinterpret_cast<const Bytef*>(text.data()), text.size()));
}

std::optional<std::filesystem::path> cache(const base::Environment& environment) {
  if (const auto cache = environment("XDG_CACHE_HOME"); cache && !cache->empty())
    return std::filesystem::path(*cache) / "parajoule";
  if (const auto home = environment("HOME"); home && !home->empty())
    return std::filesystem::path(*home) / ".cache/parajoule";
  return std::nullopt;
}

bool write_file(const std::filesystem::path& path, std::string_view text) {
  timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  const std::filesystem::path fresh = fmt::format("{}.{}.{}", path.string(), getpid(), now.tv_nsec);
  std::error_code failed = std::make_error_code(std::errc::io_error);
  if (std::ofstream file(fresh, std::ios::binary);
      file && file.write(text.data(), std::streamsize(text.size())).flush())
    std::filesystem::rename(fresh, path, failed);
  std::error_code none;
  std::filesystem::remove(fresh, none);
  return !failed;
}

KeptList::KeptList(const std::filesystem::path& of, const base::Environment& environment) {
  std::filesystem::path whole = std::filesystem::absolute(of).lexically_normal();
  if (!whole.has_filename()) whole = whole.parent_path();
  const std::string name = whole.filename().string();
  places_.push_back(whole.parent_path() / fmt::format(".{}.parajoule", name));
  if (const auto folder = cache(environment))
    places_.push_back(*folder / fmt::format("{}.{:016x}", name, base::fnv1a(whole.native())));
}

std::optional<PictureList> KeptList::read(std::string_view state) const {
  const std::string begin = fmt::format("{}{}\0"sv, first_field, state);
  for (const std::filesystem::path& place : places_) {
    std::ifstream file(place, std::ios::binary);
    std::string text(begin.size(), '\0');
    if (!file.read(text.data(), std::streamsize(text.size())) || text != begin) continue;
    text.append(std::istreambuf_iterator<char>(file), {});
    if (text.size() < begin.size() + checksum_digits) continue;
    const std::string_view all = std::string_view(text).substr(0, text.size() - checksum_digits);
    if (checksum(all) != std::string_view(text).substr(all.size())) continue;
    if (auto list = PictureList::of(all.substr(begin.size()))) return list;
  }
  return std::nullopt;
}

void KeptList::write(std::string_view state, const PictureList& list) const {
  std::string text = fmt::format("{}{}\0"sv, first_field, state);
  text += list.text();
  text += checksum(text);
  for (const std::filesystem::path& place : places_) {
    std::error_code failed;
    if (place != places_.front()) std::filesystem::create_directories(place.parent_path(), failed);
    if (write_file(place, text)) return;
  }
}

/// What was changed this shortly ago may change again without its time telling.
constexpr std::int64_t settled_nanoseconds = 2'000'000'000;

/// A link that leads nowhere, or in a circle, is none.
bool is_folder(const std::filesystem::directory_entry& entry) {
  std::error_code broken;
  return entry.is_directory(broken);
}

bool is_file(const std::filesystem::path& path) {
  std::error_code none;
  return std::filesystem::exists(path, none) && !std::filesystem::is_directory(path, none);
}

std::vector<std::string> folders_in(const std::filesystem::path& folder) {
  if (std::error_code failed; !std::filesystem::exists(folder, failed) && !failed)
    refuse(folder, "no such folder; it should contain a folder of images for each class");
  std::vector<std::string> names;
  for (const auto& entry : base::entries_of(folder)) {
    if (is_folder(entry)) names.push_back(entry.path().filename().string());
    if (std::error_code broken; entry.is_symlink() && !entry.exists(broken))
      refuse(entry.path(), "a broken link: a class may be missing");
  }
  return names;
}

std::int64_t nanoseconds(const timespec& time) {
  return std::int64_t(time.tv_sec) * 1'000'000'000 + time.tv_nsec;
}

/// What a list is true of.
struct State {
  std::string text;
  std::int64_t changed = 0;  ///< nanoseconds since 1970

  void add(const std::filesystem::path& path) {
    struct stat status;
    if (stat(path.c_str(), &status) != 0) refuse(path, std::strerror(errno));
    // The first can be set to any time, as archives do; the second cannot.
    const std::int64_t written = nanoseconds(status.st_mtim);
    const std::int64_t touched = nanoseconds(status.st_ctim);
    changed = std::max(changed, written);
    text += fmt::format("{}/{}/{}/{}/", path.filename().string(), written, touched,
                        S_ISDIR(status.st_mode) ? 0 : status.st_size);
  }
};

/// Tiny ImageNet has CLASS/images/FILE, and a text file beside that folder.
constexpr std::string_view inner_folder = "images";

bool has_inner_folder(const std::vector<std::filesystem::directory_entry>& all) {
  bool found = false;
  for (const auto& entry : all) {
    const std::string name = entry.path().filename().string();
    if (is_folder(entry) ? name != inner_folder : has_image_ending(name)) return false;
    found = found || is_folder(entry);
  }
  return found;
}

State state_of(const std::filesystem::path& path, const std::vector<std::string>& classes) {
  State state;
  if (classes.empty()) state.add(path);
  for (const std::string& name : classes) {
    state.add(path / name);
    if (std::error_code none; std::filesystem::is_directory(path / name / inner_folder, none))
      state.add(path / name / inner_folder);
  }
  return state;
}

bool settled(const State& state) {
  timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  return state.changed <= nanoseconds(now) - settled_nanoseconds;
}

PictureList list_folder(const std::filesystem::path& folder, std::vector<std::string> classes) {
  PictureList list;
  if (classes.empty()) classes.emplace_back();
  for (const std::string& name : classes) {
    const std::int64_t before = list.size();
    list.begin_class(name);
    const std::filesystem::path here = name.empty() ? folder : folder / name;
    auto files = base::entries_of(here);
    const std::filesystem::path within = has_inner_folder(files) ? inner_folder : "";
    if (!within.empty()) files = base::entries_of(here / within);
    for (const auto& entry : files) {
      if (is_folder(entry))
        refuse(entry.path(), "a folder within the folder of a class, which may contain only files");
      const std::filesystem::path file = entry.path().filename();
      list.add(within.empty() ? file.native() : (within / file).native());
    }
    if (list.size() == before)
      refuse(here, name.empty() ? "has no folders; it should contain one for each class"
                                : "a class without images");
  }
  return list;
}

}  // namespace

ImageIndex::ImageIndex(const std::filesystem::path& path, const base::Environment& environment)
    : path_(path) {
  if (is_file(path)) tar_.emplace(path);
  const std::vector<std::string> classes = tar_ ? std::vector<std::string>() : folders_in(path);
  const State state = state_of(path, classes);
  const KeptList keeping(path, environment);
  if (auto list = keeping.read(state.text)) {
    list_ = std::move(*list);
    kept_ = true;
    return;
  }
  list_ = tar_ ? list_tar(*tar_) : list_folder(path, classes);
  if (size() == 0) refuse(path, "has no images");
  if (settled(state) && state_of(path, classes).text == state.text)
    keeping.write(state.text, list_);
}

std::vector<std::string> ImageIndex::class_names() const {
  const std::vector<std::string>& names = list_.class_names();
  return names.front().empty() ? std::vector<std::string>() : names;
}

std::filesystem::path ImageIndex::file(std::int64_t index) const {
  return path_ / list_.class_names()[std::size_t(label(index))] / list_.file(index);
}

void ImageIndex::read(std::int64_t index, std::vector<std::uint8_t>& into) const {
  if (!tar_) return read_file(file(index), into);
  const PictureList::Place place = list_.place(index);
  if (place.bytes > most_bytes) refuse(file(index), fmt::format("more than {} bytes", most_bytes));
  into.resize(place.bytes);
  into.resize(tar_->read(place.begin, into));
}

std::vector<std::string> classes_in(const std::filesystem::path& folder) {
  std::vector<std::string> names =
      is_file(folder) ? ImageIndex(folder).class_names() : folders_in(folder);
  if (names.empty()) refuse(folder, "has no folders; it should contain one for each class");
  return names;
}

}  // namespace parajoule::data

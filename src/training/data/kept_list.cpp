#include "training/data/kept_list.h"

#include <fstream>
#include <iterator>
#include <string>

#include <fmt/format.h>
#include <time.h>
#include <unistd.h>
#include <zlib.h>

#include "base/fnv.h"

namespace parajoule::data {

namespace {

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

}  // namespace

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

}  // namespace parajoule::data

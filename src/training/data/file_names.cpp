#include "training/data/file_names.h"

#include <algorithm>
#include <cstddef>
#include <span>

#include <strings.h>

namespace parajoule::data {
namespace {

bool is_among(std::string_view name, std::span<const std::string_view> names) {
  return std::ranges::any_of(names, [&](std::string_view known) {
    return known.size() == name.size() && strncasecmp(known.data(), name.data(), name.size()) == 0;
  });
}

}  // namespace

bool is_hidden(std::string_view path) {
  // Folders only: checkpoints count files such as Thumbs.db as bad samples, and must still resume.
  constexpr std::string_view left_behind[] = {"__MACOSX", "@eaDir", "__pycache__", "lost+found"};
  while (!path.empty()) {
    const std::string_view name = path.substr(0, path.find('/'));
    if (name.starts_with('.') && name != "." && name != "..") return true;
    if (is_among(name, left_behind)) return true;
    path.remove_prefix(std::min(name.size() + 1, path.size()));
  }
  return false;
}

bool has_image_ending(std::string_view name) {
  constexpr std::string_view endings[] = {"jpg", "jpeg", "jfif", "png",  "gif",  "bmp", "webp",
                                          "tif", "tiff", "avif", "heic", "heif", "jxl"};
  const std::size_t dot = name.rfind('.');
  return dot != name.npos && is_among(name.substr(dot + 1), endings);
}

}  // namespace parajoule::data

#include "training/data/file_names.h"

#include <algorithm>
#include <cstddef>

#include "base/parse.h"

namespace parajoule::data {

bool has_image_ending(std::string_view name) {
  constexpr std::string_view endings[] = {"jpg", "jpeg", "jfif", "png",  "gif",  "bmp", "webp",
                                          "tif", "tiff", "avif", "heic", "heif", "jxl"};
  const std::size_t dot = name.rfind('.');
  return dot != name.npos && std::ranges::contains(endings, base::lower_case(name.substr(dot + 1)));
}

}  // namespace parajoule::data

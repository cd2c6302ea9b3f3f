#include "metering/store/stored_words.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "base/upgrade_settings.h"

namespace parajoule::store {
namespace {

using KeySpelling = std::string (*)(std::string_view);

/// A study's point is a list such as `ranks 2, method zero`.
std::string respelled_point(std::string_view point, KeySpelling spelling) {
  constexpr std::string_view between = ", ";
  std::string text;
  for (std::size_t begin = 0; begin < point.size();) {
    const std::size_t end = std::min(point.find(between, begin), point.size()) + between.size();
    const std::string_view item = point.substr(begin, end - begin);
    const std::string_view key = item.substr(0, item.find(' '));
    text.append(spelling(key)).append(item.substr(key.size()));
    begin = end;
  }
  return text;
}

std::vector<Setting> respelled_settings(std::span<const Setting> settings, KeySpelling spelling) {
  std::vector<Setting> respelled;
  respelled.reserve(settings.size());
  for (const auto& [key, value, origin] : settings)
    respelled.push_back(
        {spelling(key), key == "study.point" ? respelled_point(value, spelling) : value, origin});
  return respelled;
}

}  // namespace

std::vector<Setting> in_stored_words(std::span<const Setting> settings) {
  return respelled_settings(settings, base::key_of_version_1);
}

std::vector<Setting> in_our_words(std::span<const Setting> stored) {
  return respelled_settings(stored, base::todays_key);
}

}  // namespace parajoule::store

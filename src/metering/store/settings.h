#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/parse.h"
#include "metering/store/rows.h"

namespace parajoule::store {

/// The value of a setting, if it is there.
inline std::optional<std::string_view> find(const std::vector<Setting>& settings,
                                            std::string_view key) {
  const auto found = std::ranges::find(settings, key, &Setting::key);
  return found == settings.end() ? std::nullopt : std::optional<std::string_view>(found->value);
}

/// The same as a number; none if it is no number.
template <class Number>
std::optional<Number> number_in(const std::vector<Setting>& settings, std::string_view key) {
  return base::parse_number<Number>(find(settings, key).value_or(""));
}

}  // namespace parajoule::store

#pragma once

// Short ways to write options in the catalog's rows.

#include <string_view>

#include "base/settings.h"

namespace parajoule::methods {

inline base::Option whole(std::string_view name, std::string_view fallback, std::string_view help,
                          double least) {
  return {.name = name,
          .kind = base::Option::Kind::whole,
          .fallback = fallback,
          .help = help,
          .least = least};
}

/// A number from 0 to 1.
inline base::Option part_of_one(std::string_view name, std::string_view fallback,
                                std::string_view help) {
  return {.name = name,
          .kind = base::Option::Kind::number,
          .fallback = fallback,
          .help = help,
          .least = 0,
          .most = 1};
}

}  // namespace parajoule::methods

#pragma once

// Dates and times of day in text, read by strptime(3).

#include <chrono>
#include <initializer_list>
#include <optional>
#include <string_view>

namespace parajoule::base {

/// Cuts the time at the front of `text` off, in the first of `formats` that fits. Fields that the
/// format lacks are those of 1970-01-01 00:00:00. None, with `text` unchanged, if no format fits or
/// the day does not exist. A number may have fewer digits than usual, and a blank in a format also
/// fits where the text has none.
std::optional<std::chrono::sys_seconds> take_time(std::string_view& text,
                                                  std::initializer_list<const char*> formats);

}  // namespace parajoule::base

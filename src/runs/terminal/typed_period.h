#pragma once

// Dates as a person types them. All are in UTC, like those that the terminal shows.

#include <chrono>
#include <string_view>

namespace parajoule::terminal {

/// A day or a month lasts until the next one begins. A moment has no length.
struct TypedPeriod {
  std::chrono::sys_seconds begin, end;
};

/// Parses `2026-01-05`, `2026-01-05 14:30`, `2026-01`, `5.1.2026`, `5 Jan 2026`, `yesterday`,
/// `monday`, `7d` or `2 weeks ago`. Throws Error{usage} that names the option and the cause.
TypedPeriod parse_period(std::string_view option, std::string_view text,
                         std::chrono::sys_seconds now);

}  // namespace parajoule::terminal

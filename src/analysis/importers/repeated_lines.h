#pragma once

// Finds a stretch of a log that stands in it twice, as when copies of one log were joined. Its
// energy would count twice, because a step back in time also comes from clocks and further nodes.

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_map>

namespace parajoule::importers {

class RepeatedLines {
 public:
  /// Returns the earlier line that ended the same stretch as this one does, or 0. Add only lines
  /// whose power has changed for their GPU, because idle GPUs look alike.
  std::size_t add(std::size_t line, std::int64_t nanoseconds, double watts, std::string_view host);

 private:
  std::uint64_t stretch_hash_ = 0;
  std::unordered_map<std::uint64_t, std::size_t> lines_by_hash_;
};

}  // namespace parajoule::importers

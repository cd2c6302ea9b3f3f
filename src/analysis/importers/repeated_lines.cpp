#include "analysis/importers/repeated_lines.h"

#include <bit>
#include <functional>

namespace parajoule::importers {

std::size_t RepeatedLines::add(std::size_t line, std::int64_t nanoseconds, double watts,
                               std::string_view host) {
  // Whole seconds may well come again: in autumn, or on another node.
  if (nanoseconds % 1'000'000'000 == 0) return 0;
  constexpr std::uint64_t golden_ratio = 0x9E37'79B9'7F4A'7C15;
  std::uint64_t hash = std::uint64_t(nanoseconds) * golden_ratio;
  hash = (hash ^ std::bit_cast<std::uint64_t>(watts)) * golden_ratio;
  if (!host.empty()) hash ^= std::hash<std::string_view>()(host);
  // The shift pushes a line out of the hash after sixteen more, so that is the length of a stretch.
  constexpr unsigned bits_per_line = 4;
  stretch_hash_ = (stretch_hash_ << bits_per_line) + (hash ^ (hash >> 32U));
  // A long log keeps one stretch in 64. The hash chooses them, so a copy has the same ones.
  constexpr std::size_t most_dense_stretches = 1 << 16;
  if (lines_by_hash_.size() >= most_dense_stretches && stretch_hash_ >> 58U != 0) return 0;
  const auto [found, is_new] = lines_by_hash_.try_emplace(stretch_hash_, line);
  return is_new ? 0 : found->second;
}

}  // namespace parajoule::importers

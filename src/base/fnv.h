#pragma once

// The 64-bit FNV-1a hash. Unlike std::hash, it is the same in every build, so it may be stored.
// It tells contents apart, not forgeries.

#include <cstdint>
#include <string_view>

namespace parajoule::base {

inline constexpr std::uint64_t fnv_offset_basis = 0xcbf29ce484222325;

/// One round. The standard hash takes a byte in each; a checksum may take a whole word.
constexpr std::uint64_t fnv1a_round(std::uint64_t hash, std::uint64_t value) {
  return (hash ^ value) * 0x100000001b3;
}

/// Hashes `bytes`; `hash` is the hash of what came before them.
constexpr std::uint64_t fnv1a(std::string_view bytes, std::uint64_t hash = fnv_offset_basis) {
  for (const char byte : bytes) hash = fnv1a_round(hash, std::uint8_t(byte));
  return hash;
}

}  // namespace parajoule::base

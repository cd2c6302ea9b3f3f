#pragma once

// A run's provenance: the settings that say who started it, where, and with which code.

#include <cstdint>
#include <string_view>

#include "metering/store/rows.h"

namespace parajoule::store {

inline constexpr std::string_view user_key = "user";
inline constexpr std::string_view folder_key = "folder";
inline constexpr std::string_view git_commit_key = "git_commit";
inline constexpr std::string_view slurm_account_key = "slurm_account";

/// The origin of these settings, and of no others.
inline constexpr std::string_view provenance_origin = "provenance";

/// Outputs are passed on to others, so they have the provenance only on request.
enum class Provenance : std::uint8_t { hidden, shown };

inline bool is_shown(const Setting& setting, Provenance provenance) {
  return provenance == Provenance::shown || setting.origin != provenance_origin;
}

}  // namespace parajoule::store

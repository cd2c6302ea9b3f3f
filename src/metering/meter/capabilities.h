#pragma once

// The capabilities of this process, as capabilities(7) describes them.

#include <cstdint>
#include <filesystem>
#include <string_view>

namespace parajoule::meter {

/// The numbers are those of <linux/capability.h>.
enum class Capability : std::uint8_t { sys_admin = 21 };

/// `set` is `CapEff` or `CapBnd`.
bool has_capability(const std::filesystem::path& proc, std::string_view set, Capability capability);

/// Whether not even root has CAP_SYS_ADMIN over the machine here, as in most containers.
bool is_confined(const std::filesystem::path& proc);

}  // namespace parajoule::meter

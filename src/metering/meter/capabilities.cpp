#include "metering/meter/capabilities.h"

#include <cstdlib>
#include <string>

#include <fmt/format.h>

#include "base/plain_file.h"

namespace parajoule::meter {

bool has_capability(const std::filesystem::path& proc, std::string_view set,
                    Capability capability) {
  const std::string status = base::text_if_any(proc / "self/status");
  const std::string key = fmt::format("\n{}:", set);
  const std::size_t at = status.find(key);
  return at != std::string::npos &&
         (std::strtoull(status.c_str() + at + key.size(), nullptr, 16) >> int(capability) & 1) != 0;
}

bool is_confined(const std::filesystem::path& proc) {
  // The machine's own user namespace maps all 2^32 - 1 users (user_namespaces(7)).
  const std::string users = base::text_if_any(proc / "self/uid_map");
  if (!users.empty() && !users.contains("4294967295")) return true;
  std::error_code no_proc;
  return std::filesystem::exists(proc / "self/status", no_proc) &&
         !has_capability(proc, "CapBnd", Capability::sys_admin);
}

}  // namespace parajoule::meter

#include "parallel/comm/gpu/nccl_setup.h"

#include <cstdlib>
#include <fstream>
#include <optional>
#include <sstream>

#include <unistd.h>

#include "base/environment.h"

namespace parajoule::comm::nccl {
namespace {

/// The value that NCCL will see. The order is that of its src/misc/param.cc.
std::optional<std::string> configured(const std::string& name) {
  if (auto value = base::environment(name)) return value;
  std::string own = base::environment("NCCL_CONF_FILE").value_or("");
  if (own.empty()) own = base::environment("HOME").value_or("") + "/.nccl.conf";
  for (const char* path : {own.c_str(), "/etc/nccl.conf"}) {
    std::ifstream file(path);
    for (std::string line; std::getline(file, line);)
      if (line.starts_with(name + '=')) return line.substr(name.size() + 1);
  }
  return {};
}

void set_if_missing(const std::string& name, const std::string& value) {
  setenv(name.c_str(), value.c_str(), 0);  // NOLINT(concurrency-mt-unsafe): NCCL has no other way
}

}  // namespace

std::string shared_variables() {
  std::string all;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string text = *entry;
    // These two say which host this is, and at which of its addresses it listens.
    if (text.starts_with("NCCL_HOSTID=") || text.starts_with("NCCL_RAS_ADDR=")) continue;
    if (text.starts_with("NCCL_")) all += text + '\0';
  }
  return all;
}

void adopt_variables(const std::string& shared) {
  std::istringstream all(shared);
  for (std::string name, value; std::getline(all, name, '=') && std::getline(all, value, '\0');)
    set_if_missing(name, value);
}

void prefer_interface(const std::string& name, const std::string& address) {
  if (configured("NCCL_SOCKET_IFNAME")) return;
  set_if_missing("NCCL_SOCKET_IFNAME", '=' + name);  // "eth1" would also match eth10
  // NCCL takes an interface's IPv4 address first, and never ::1.
  if (address.contains(':') && address != "::1" && !configured("NCCL_SOCKET_FAMILY"))
    set_if_missing("NCCL_SOCKET_FAMILY", "AF_INET6");
}

std::vector<std::string> warnings(int nodes) {
  std::vector<std::string> lines;
  if (nodes > 1)
    lines.emplace_back(
        "NCCL's traffic between the nodes is not encrypted, and the secret does not guard its "
        "ports; use a network that you trust (NCCL_SOCKET_IFNAME chooses it)");
  return lines;
}

}  // namespace parajoule::comm::nccl

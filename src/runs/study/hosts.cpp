#include "runs/study/hosts.h"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text.h"

namespace parajoule::study {
namespace {

bool is_host_name(const std::string& name) {
  const auto allowed = [](char letter) {
    return std::isalnum(static_cast<unsigned char>(letter)) != 0 ||
           std::string_view(".-_:").find(letter) != std::string_view::npos;
  };
  const bool has_port = std::ranges::count(name, ':') == 1;
  return !name.empty() && name[0] != '-' && name[0] != '.' && !has_port &&
         std::ranges::all_of(name, allowed);
}

}  // namespace

std::string objection_to_hosts(const std::vector<std::string>& hosts) {
  for (const std::string& host : hosts) {
    if (!is_host_name(host))
      return fmt::format("'{}' is not a host name or an address{}", base::shown(host),
                         host.find_first_of("@:") == host.npos
                             ? ""
                             : "; put ssh's user and port into ~/.ssh/config");
    if (std::ranges::count(hosts, host) > 1)
      return fmt::format("{} is listed twice; set `ranks` for several ranks on a host", host);
  }
  return "";
}

std::string placement_text(std::int64_t ranks, const std::vector<std::string>& hosts) {
  std::vector<std::vector<std::int64_t>> placed(hosts.size());
  for (std::int64_t rank = 0; rank < ranks; ++rank)
    placed[host_of_rank(rank, hosts.size())].push_back(rank);
  std::string text;
  for (std::size_t host = 0; host < hosts.size() && !placed[host].empty(); ++host)
    text +=
        fmt::format("{}rank{} {} on {}", host == 0 ? "" : "; ", placed[host].size() == 1 ? "" : "s",
                    fmt::join(placed[host], ", "), hosts[host]);
  return text;
}

}  // namespace parajoule::study

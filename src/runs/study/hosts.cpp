#include "runs/study/hosts.h"

#include <algorithm>
#include <cctype>
#include <set>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/encoding.h"
#include "base/error.h"
#include "base/host_list.h"
#include "base/plain_file.h"
#include "base/text.h"

namespace parajoule::study {
namespace {

bool is_host_name(const std::string& name) {
  const auto allowed = [](char letter) {
    return std::isalnum(static_cast<unsigned char>(letter)) != 0 ||
           std::string_view(".-_:").find(letter) != std::string_view::npos;
  };
  const bool has_port = std::ranges::count(name, ':') == 1;
  return !name.empty() && name.size() <= base::longest_host_name && name[0] != '-' &&
         name[0] != '.' && !has_port && std::ranges::all_of(name, allowed);
}

struct SeenHosts : GivenHosts {
  std::set<std::string> seen;
};

/// Adds `a, b:4, n[1-3]`, where 4 is a number of slots. An error begins with `place`.
void add_hosts(std::string_view list, const std::string& place, SeenHosts& hosts) {
  for (const std::string& entry : base::hosts_in(list)) {
    const std::size_t colon = entry.find(':');
    const bool counted = entry.find_first_not_of("0123456789", colon + 1) == entry.npos;
    const std::string name = counted ? entry.substr(0, colon) : entry;
    const bool repeated = !hosts.seen.insert(name).second;
    if (!repeated) hosts.names.push_back(name);
    hosts.slots = hosts.slots || repeated || name != entry;
    const bool full = hosts.names.size() == base::most_hosts;
    if (const auto why = objection_to_hosts(full ? hosts.names : std::vector{name}); !why.empty())
      throw base::Error(base::Fault::usage, fmt::format("{}: {}", place, why));
  }
}

/// A line has hosts, then perhaps options such as `slots=4`, then perhaps a comment.
void add_host_file(const std::string& file, SeenHosts& hosts) {
  std::string converted;
  std::istringstream lines{std::string(base::as_utf8(base::piped_text(file), converted))};
  int number = 0;
  for (std::string line; std::getline(lines, line);) {
    line = base::trimmed(line.substr(0, line.find('#')));
    if (const std::size_t equals = line.find('='); equals != line.npos) {
      line = line.substr(0, base::trimmed(line.substr(0, equals)).find_last_of(" \t"));
      hosts.slots = true;
    }
    add_hosts(line, fmt::format("{}:{}", file, ++number), hosts);
  }
}

}  // namespace

GivenHosts given_hosts(const std::vector<std::string>& arguments) {
  SeenHosts hosts;
  for (const std::string& word : arguments) {
    std::error_code none;
    if (word.contains('/') || word.ends_with(".txt") ||
        std::filesystem::is_regular_file(word, none))
      add_host_file(word, hosts);
    else
      add_hosts(word, "--hosts", hosts);
    if (hosts.names.empty())
      throw base::Error(base::Fault::usage, fmt::format("--hosts: '{}' names no host", word));
  }
  return {std::move(hosts.names), hosts.slots};
}

std::string objection_to_hosts(const std::vector<std::string>& hosts) {
  if (hosts.size() >= base::most_hosts)
    return fmt::format("a study may have at most {} hosts", base::most_hosts - 1);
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

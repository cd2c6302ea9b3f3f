#include "analysis/importers/sacct_sharing.h"

#include <algorithm>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/host_list.h"

namespace parajoule::importers {
namespace {

std::vector<std::string> hosts_in(std::string_view list) {
  std::vector<std::string> hosts = base::hosts_in(list);
  std::erase_if(
      hosts, [](const std::string& name) { return name == "None assigned" || name.contains('['); });
  return hosts;
}

}  // namespace

std::optional<std::size_t> count_hosts(std::string_view node_list) {
  const std::size_t count = hosts_in(node_list).size();
  return count > 0 && count < base::most_hosts ? std::optional(count) : std::nullopt;
}

std::map<std::size_t, std::size_t> sharing_jobs(std::vector<Allocation> allocations) {
  constexpr base::Seconds rounding{1};
  std::ranges::stable_sort(allocations, {}, &Allocation::begin);
  std::map<std::size_t, std::size_t> shared;
  std::unordered_map<std::string, const Allocation*> last_to_end;
  for (const Allocation& own : allocations)
    for (const std::string& host : hosts_in(own.node_list)) {
      const Allocation*& other = last_to_end[own.cluster + '\n' + host];
      if (other && other->job != own.job && own.begin + rounding < other->end) {
        shared.try_emplace(own.job, other->job);
        shared.try_emplace(other->job, own.job);
      }
      if (!other || own.end > other->end) other = &own;
    }
  return shared;
}

}  // namespace parajoule::importers

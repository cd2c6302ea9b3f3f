#include "analysis/importers/sacct_sharing.h"

#include <algorithm>
#include <string_view>
#include <unordered_map>
#include <utility>

#include <fmt/format.h>

#include "analysis/importers/old_run.h"

namespace parajoule::importers {
namespace {

constexpr std::size_t most_hosts = 4096;  // that are looked at; a larger job has its nodes alone

/// Each of `stems` with each number of `01-03,07` behind it.
std::vector<std::string> numbered(const std::vector<std::string>& stems, std::string_view ranges) {
  std::vector<std::string> names;
  std::vector<std::string_view> cells;
  split(ranges, ',', cells);
  for (const std::string_view range : cells) {
    const std::string_view from = range.substr(0, range.find('-'));
    const double first = number_of(from).value_or(-1);
    const double last = number_of(range.substr(range.rfind('-') + 1)).value_or(-1);
    if (first < 0 || last < first || last > 1e9) continue;
    for (const std::string& stem : stems)
      for (int number = int(first); number <= int(last) && names.size() < most_hosts; ++number)
        names.push_back(fmt::format("{}{:0{}}", stem, number, from.size()));
  }
  return names;
}

/// As `scontrol show hostnames` lists them.
std::vector<std::string> hosts_in(std::string_view list) {
  std::vector<std::string> hosts, names = {""};
  while (hosts.size() < most_hosts) {
    const std::size_t end = std::min(list.find_first_of(",["), list.size());
    for (std::string& name : names) name += list.substr(0, end);
    list.remove_prefix(end);
    if (list.starts_with('[')) {
      const std::size_t close = list.find(']');
      if (close == list.npos) break;
      names = numbered(names, list.substr(1, close - 1));
      list.remove_prefix(close + 1);
      continue;
    }
    for (std::string& name : names)
      if (!name.empty() && name != "None assigned") hosts.push_back(std::move(name));
    if (list.empty()) break;
    names = {""};
    list.remove_prefix(1);
  }
  return hosts;
}

}  // namespace

std::optional<std::size_t> count_hosts(std::string_view node_list) {
  const std::size_t count = hosts_in(node_list).size();
  return count > 0 && count < most_hosts ? std::optional(count) : std::nullopt;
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

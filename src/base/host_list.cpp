#include "base/host_list.h"

#include <algorithm>
#include <sstream>

#include <fmt/format.h>

#include "base/text.h"

namespace parajoule::base {
namespace {

/// What `[01-03,07]` stands for. Any other text stands for itself.
std::vector<std::string> expansions_of(std::string_view part) {
  if (part.size() < 3 || !part.starts_with('[') || !part.ends_with(']')) return {std::string(part)};
  const auto is_number = [](const std::string& text) {
    return !text.empty() && text.size() < 10 && text.find_first_not_of("0123456789") == text.npos;
  };
  std::vector<std::string> numbers;
  std::istringstream ranges{std::string(part.substr(1, part.size() - 2))};
  for (std::string range; std::getline(ranges, range, ',');) {
    const std::string from(trimmed(range.substr(0, range.find('-'))));
    const std::string to(trimmed(range.substr(range.find('-') + 1)));
    if (!is_number(from) || !is_number(to) || std::stoi(from) > std::stoi(to))
      return {std::string(part)};
    for (int n = std::stoi(from); n <= std::stoi(to) && numbers.size() < most_hosts; ++n)
      numbers.push_back(fmt::format("{:0{}}", n, from.size()));
  }
  return numbers;
}

/// The names of the list's first entry, which is removed from it. If they get too long for hosts,
/// the whole list is taken as one name.
std::vector<std::string> take_host_entry(std::string_view& list) {
  const std::string_view whole = list;
  std::vector<std::string> names = {""};
  while (!list.empty() && list[0] != ',') {
    const std::string_view part = list.substr(
        0, list[0] == '[' ? std::min(list.find(']'), list.size()) + 1 : list.find_first_of(",["));
    list.remove_prefix(part.size());
    const std::vector<std::string> ends = expansions_of(part);
    if (names[0].size() + ends[0].size() > longest_host_name) {
      list = {};
      return {std::string(whole)};
    }
    std::vector<std::string> longer(std::min(names.size() * ends.size(), most_hosts));
    for (std::size_t i = 0; i < longer.size(); ++i)
      longer[i] = names[i / ends.size()] + ends[i % ends.size()];
    names = std::move(longer);
  }
  list.remove_prefix(list.empty() ? 0 : 1);
  return names;
}

}  // namespace

std::vector<std::string> hosts_in(std::string_view list) {
  std::vector<std::string> hosts;
  while (!list.empty() && hosts.size() < most_hosts)
    for (const std::string& name : take_host_entry(list))
      if (!trimmed(name).empty() && hosts.size() < most_hosts) hosts.emplace_back(trimmed(name));
  return hosts;
}

}  // namespace parajoule::base

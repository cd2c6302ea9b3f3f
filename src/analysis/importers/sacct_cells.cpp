#include "analysis/importers/sacct_cells.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "analysis/importers/sacct_sharing.h"
#include "analysis/importers/text.h"

namespace parajoule::importers {

using base::Seconds;

std::optional<Seconds> elapsed_in(std::string_view text) {
  double days = 0;
  if (const std::size_t dash = text.find('-'); dash != std::string_view::npos) {
    const auto number = number_of(text.substr(0, dash));
    if (!number || *number < 0) return {};
    days = *number;
    text.remove_prefix(dash + 1);
  }
  double seconds = 0;
  for (int parts = 0;; ++parts) {
    const std::size_t colon = std::min(text.find(':'), text.size());
    const auto number = number_of(text.substr(0, colon));
    if (!number || *number < 0 || parts > 2) return {};
    seconds = (60 * seconds) + *number;
    if (colon == text.size()) break;
    text.remove_prefix(colon + 1);
  }
  return Seconds((86'400 * days) + seconds);
}

std::optional<int> gpus_in(std::string_view tres) {
  double all = 0, typed = 0;
  while (!tres.empty()) {
    const std::string_view entry = tres.substr(0, tres.find(','));
    tres.remove_prefix(std::min(entry.size() + 1, tres.size()));
    const std::size_t equals = entry.find('=');
    const std::string_view key = entry.substr(0, std::min(equals, entry.size()));
    if (equals == std::string_view::npos || (key != "gres/gpu" && !key.starts_with("gres/gpu:")))
      continue;
    const double number = number_of(entry.substr(equals + 1)).value_or(0);
    (key == "gres/gpu" ? all : typed) += number;
  }
  const double number = all > 0 ? all : typed;
  if (number < 1 || number > 1e7) return {};
  return int(number);
}

std::string nodes_in(std::string_view count, std::string_view tres, std::string_view list) {
  std::vector<std::string_view> entries;
  split(tres, ',', entries);
  for (const std::string_view entry : entries)
    if (count.empty() && entry.starts_with("node=")) count = entry.substr(5);
  const bool kibi = count.ends_with('K');
  if (const auto number = number_of(count.substr(0, count.size() - (kibi ? 1 : 0))))
    return fmt::format("{:.0f}", *number * (kibi ? 1024 : 1));
  const auto hosts = count_hosts(list);
  return hosts ? std::to_string(*hosts) : "";
}

}  // namespace parajoule::importers

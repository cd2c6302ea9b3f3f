#include "analysis/metrics/report_staleness.h"

#include <charconv>
#include <cmath>
#include <map>
#include <string_view>

#include <fmt/format.h>

namespace parajoule::metrics {

std::optional<report::RunStaleness> staleness_in(const store::Reader& record) {
  constexpr std::string_view prefix = "staleness.";
  std::map<int, report::RankStaleness> ranks;
  for (const store::Setting& setting : record.rows<store::Setting>()) {
    if (!setting.key.starts_with(prefix)) continue;
    int rank = 0;
    double value = NAN;
    const char* const end = setting.key.data() + setting.key.size();
    const auto read = std::from_chars(setting.key.data() + prefix.size(), end, rank);
    std::from_chars(setting.value.data(), setting.value.data() + setting.value.size(), value);
    if (read.ec != std::errc() || !std::isfinite(value)) continue;
    const std::string_view name(read.ptr, end);
    report::RankStaleness& row = ranks[rank];
    row.rank = rank;
    if (name == ".mean") row.mean = value;
    if (name == ".max") row.most = value;
    if (name == ".lead") row.lead = value;
  }
  if (ranks.empty()) return std::nullopt;
  report::RunStaleness run{.run = fmt::format("{} ({})", record.run().name, record.run().id),
                           .ranks = {}};
  for (const auto& [rank, row] : ranks) run.ranks.push_back(row);
  return run;
}

}  // namespace parajoule::metrics

// Do the published findings that a study lists hold here?

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "analysis/statistics/difference.h"

namespace parajoule::report {
namespace {

using OfPoint = std::optional<Measured> Point::*;

std::string is_lower(const Point& low, const Point& high, OfPoint quantity) {
  const auto sample = [&](const Point& point) {
    const Measured& value = (point.*quantity).value();
    return Sample{.mean = value.mean, .deviation = value.deviation, .count = point.repeats};
  };
  const auto found = statistics::difference(sample(low), sample(high));
  if (!found || !found->distinguishable()) return "may be chance";
  return found->difference > 0 ? "yes" : "no";
}

/// Null unless the method has exactly one configuration, with all quantities.
const Point* only_point_of(const std::string& method, const std::vector<Point>& points) {
  if (std::ranges::count(points, method, &Point::method) != 1) return nullptr;
  const Point& point = *std::ranges::find(points, method, &Point::method);
  return point.device_hours && point.error && point.peak_bytes ? &point : nullptr;
}

/// Whether the finding holds, and the figure here.
std::pair<std::string, std::string> judged(const Finding& finding,
                                           const std::vector<Point>& points) {
  const Point* low = only_point_of(finding.method, points);
  const Point* high = only_point_of(finding.than, points);
  if (low == nullptr || high == nullptr)
    return {"unknown", "needs one finished configuration of each method"};
  if (low->devices != high->devices || low->samples != high->samples ||
      low->error_name != high->error_name)
    return {"unknown", "the two differ in ranks, samples or task"};
  if (finding.quantity == "time")
    return {
        is_lower(*low, *high, &Point::device_hours),
        fmt::format("{:.2f} times as fast", high->device_hours->mean / low->device_hours->mean)};
  if (finding.quantity == "error")
    return {is_lower(*low, *high, &Point::error),
            fmt::format("{:.3g} against {:.3g} ({})", low->error->mean, high->error->mean,
                        low->error_name)};
  const double memory = *low->peak_bytes / *high->peak_bytes;
  return {memory < 1 ? "yes" : "no", fmt::format("{:.2f} times as much", memory)};
}

}  // namespace

void add_findings(const Request& request, Page& page) {
  if (request.findings.empty()) return;
  Table table{.id = "published_findings",
              .title = "Findings that the study lists",
              .columns = {{"finding", "finding"},
                          {"holds here", "holds"},
                          {"here", "here"},
                          {"in the paper", "published"}}};
  for (const Finding& finding : request.findings) {
    const auto [holds, here] = judged(finding, request.points);
    const std::string less =
        finding.quantity == "error" ? "has a lower error" : "needs less " + finding.quantity;
    table.rows.push_back({{fmt::format("{} {} than {}", finding.method, less, finding.than)},
                          {holds},
                          {here},
                          {finding.published}});
  }
  table.notes = {
      "A finding holds if its direction does; for time and error, by Welch's test at 5 %. Times "
      "include the start-up, and memory includes the program and the data."};
  Section section{.id = "findings", .title = "Do the published findings hold here?"};
  section.parts.emplace_back(std::move(table));
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

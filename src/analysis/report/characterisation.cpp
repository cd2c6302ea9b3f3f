// Do the findings of M. S. I. Ovi, "Performance Characterization of Distributed Deep Learning
// Strategies", arXiv:2505.12832, hold here? For studies of the five methods of that paper.

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "analysis/report/difference.h"
#include "analysis/report/sections.h"

namespace parajoule::report {
namespace {

using OfPoint = std::optional<Measured> Point::*;

std::string is_lower(const Point& low, const Point& high, OfPoint quantity) {
  const auto sample = [&](const Point& point) {
    const Measured& value = (point.*quantity).value();
    return Sample{.mean = value.mean, .deviation = value.deviation, .count = point.repeats};
  };
  const auto found = difference(sample(low), sample(high));
  if (!found || !found->distinguishable()) return "may be chance";
  return found->difference > 0 ? "yes" : "no";
}

std::vector<Cell> time_finding(const Point& fast, const Point& slow, const char* published) {
  return {{fmt::format("{} is faster than {}", fast.method, slow.method)},
          {is_lower(fast, slow, &Point::device_hours)},
          {fmt::format("{:.2f} times as fast", slow.device_hours->mean / fast.device_hours->mean)},
          {published}};
}

/// The points by their methods; none unless each method has one, and all did the same work.
std::map<std::string, Point> one_for_each_method(const std::vector<Point>& points) {
  std::map<std::string, Point> found;
  for (const Point& point : points) {
    const Point& first = points.front();
    const bool comparable = point.device_hours && point.error && point.peak_bytes &&
                            point.devices == first.devices && point.samples == first.samples &&
                            point.error_name == first.error_name;
    if (!comparable || !found.emplace(point.method, point).second) return {};
  }
  return found;
}

}  // namespace

void add_characterisation(const Request& request, Page& page) {
  auto of = one_for_each_method(request.points);
  for (const char* method : {"synchronous", "zero", "bsp", "asp", "ssp"})
    if (!of.contains(method)) return;
  const Point &ddp = of["synchronous"], &fsdp = of["zero"], &bsp = of["bsp"], &asp = of["asp"];
  const double memory = *fsdp.peak_bytes / *ddp.peak_bytes;
  Table table{.id = "characterisation",
              .title = "Findings of Ovi (arXiv:2505.12832) on clusters of GPUs",
              .columns = {{"finding", "finding"},
                          {"holds here", "holds"},
                          {"here", "here"},
                          {"in the paper", "published"}}};
  table.rows = {time_finding(ddp, fsdp, "2 to 3 times"),
                {{"zero needs less memory than synchronous"},
                 {memory < 1 ? "yes" : "no"},
                 {fmt::format("{:.2f} times as much", memory)},
                 {"0.17 to 0.25 times"}},
                time_finding(asp, bsp, "up to 1.39 times"),
                {{"asp learns less than bsp"},
                 {is_lower(bsp, asp, &Point::error)},
                 {fmt::format("{:.3g} against {:.3g} ({})", asp.error->mean, bsp.error->mean,
                              asp.error_name)},
                 {"4 to 17 % less accuracy"}},
                time_finding(asp, of["ssp"], "limiting staleness cancels the gain")};
  table.notes = {
      "A finding holds if its direction does; for time and error, by Welch's test at 5 %. Times "
      "include the start-up, and memory includes the program and the data."};
  Section section{.id = "findings", .title = "Do the published findings hold here?"};
  section.parts.emplace_back(std::move(table));
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

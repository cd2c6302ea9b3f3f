#include "analysis/report/relation.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <tuple>

namespace parajoule::report {
namespace {

/// Equal work is equal data, epochs and global batch, however the ranks share it.
bool do_equal_work(const Point& a, const Point& b) {
  const auto work = [](const Point& point) {
    return std::tie(point.global_batch, point.data_set, point.epochs, point.label);
  };
  if (work(a) != work(b) || (!a.data.empty() && !b.data.empty() && a.data != b.data)) return false;
  if (a.global_batch && a.data_set && a.epochs) return true;
  return a.devices == b.devices && a.local_batch == b.local_batch;  // all that is known of it
}

/// Series of several configurations are compared on equal numbers of ranks.
bool share_a_configuration(const Series& a, const Series& b) {
  const bool single = a.points.size() == 1 && b.points.size() == 1;
  return std::ranges::any_of(a.points, [&](const Point& one) {
    return std::ranges::any_of(b.points, [&](const Point& other) {
      return do_equal_work(one, other) &&
             (single || one.devices == other.devices ||
              one.devices + one.servers == other.devices + other.servers);
    });
  });
}

bool comparable(const std::vector<Series>& all) {
  if (all.size() < 2) return false;
  for (const Series& series : all)
    if (series.points.front().target.is_set() ||
        of_different_parts(all.front().points.front(), series.points.front()))
      return false;
  const auto single = [](const Series& series) { return series.points.size() == 1; };
  // If only one of two runs has an energy, that is the result: times do not say which is cheaper.
  if (all.size() == 2 && std::ranges::all_of(all, single))
    return all[0].points[0].energy_kwh.has_value() == all[1].points[0].energy_kwh.has_value();
  const auto meant = [](const Point& point) { return point.samples || !point.preliminary(); };
  return std::ranges::all_of(all, [&](const Series& series) {
    return share_a_configuration(all.front(), series) &&
           (all.size() == 2 || std::ranges::all_of(series.points, meant));
  });
}

/// Runs of one name and configuration, whatever their own.
std::vector<Point> nameless(const Series& series) {
  std::vector<Point> points = series.points;
  for (Point& point : points) point.series = point.variant = point.hardware = "";
  return points;
}

/// The largest of a side, in per cent.
double bias_of(const Series& series) {
  double bias = 0;
  for (const Point& point : series.points) bias = std::max(bias, 100 * point.bias.value_or(0));
  return bias;
}

}  // namespace

Relation relation_of(const std::vector<Point>& points) {
  std::size_t scaled = 0;
  for (const Series& series : series_of(points))
    if (series.points.size() > 1) scaled += series.points.size();
  return {.comparable = comparable(series_of(distinct(points))),
          .scaled = 2 * scaled > points.size()};
}

std::vector<std::string> short_names(const std::vector<Series>& all) {
  constexpr std::string_view strategy = "strategy ";
  std::string shared = all.empty() ? "" : all.front().name;
  for (const Series& series : all) {
    const auto apart = std::ranges::mismatch(shared, series.name).in1;
    shared.erase(apart, shared.end());
  }
  const std::size_t comma = shared.rfind(", ");
  const std::size_t begin = all.size() < 2 || comma == std::string::npos ? 0 : comma + 2;
  std::vector<std::string> names;
  for (const Series& series : all) {
    std::string name = series.name.substr(begin);
    if (begin > 0 && name.starts_with(strategy)) name.erase(0, strategy.size());
    names.push_back(std::move(name));
  }
  return names;
}

Comparison compared(const Series& first, const Series& second, std::string_view quantity) {
  const bool single = first.points.size() == 1 && second.points.size() == 1;
  Comparison found = single ? compared(first.points[0], second.points[0], quantity)
                            : compared(nameless(first), nameless(second), quantity);
  const bool energy = quantity.find("joules") != std::string_view::npos;
  if (energy && found.change_percent && found.half_width && !first.points.empty() &&
      !second.points.empty() && first.points[0].hardware != second.points[0].hardware) {
    // In per cent of the first, as the change is.
    const double change = *found.change_percent;
    const double bias = std::hypot(bias_of(first), (1 + change / 100) * bias_of(second));
    found.half_width = std::hypot(*found.half_width, bias);
    found.low = change - std::hypot(change - found.low, bias);
    found.high = change + std::hypot(found.high - change, bias);
  }
  return found;
}

std::string name_of_device(const std::vector<Point>& points) {
  std::set<std::string_view> kinds;
  for (const Point& point : points)
    if (point.devices < 1)
      continue;
    else if (point.hardware.ends_with(" processors"))
      kinds.insert("rank");
    else if (point.gpus || !point.hardware.empty())
      kinds.insert("GPU");
  return kinds.size() == 1 ? std::string(*kinds.begin()) : "device";
}

}  // namespace parajoule::report

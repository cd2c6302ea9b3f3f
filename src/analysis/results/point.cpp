#include "analysis/results/point.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include <fmt/format.h>

namespace parajoule::results {
namespace {

/// Equal for repeats of a configuration. A mean over some of them would pass for one over all, so
/// they must have the same numbers too.
std::string key_of_repeats(const Point& point) {
  std::string key = fmt::format("{}\n{}\n{}\n{}\n{} {}", point.series, point.hardware, point.label,
                                point.error_name, point.devices, point.servers);
  for (const auto& number : {point.devices_per_node, point.local_batch, point.global_batch,
                             point.data_set, point.epochs})
    key += number ? fmt::format(" {}", *number) : " -";
  for (const auto number :
       {&Point::energy_kwh, &Point::device_hours, &Point::whole_kwh, &Point::error})
    key += point.*number ? " +" : " -";
  return key + (point.wall_hours() ? " +" : " -");
}

std::optional<Measured> measured(const std::vector<double>& values, double half_unit) {
  const auto sample = statistics::sample_of(values);
  if (!sample) return {};
  return Measured{sample->mean, half_unit, sample->deviation};
}

/// The different words of all runs, in the order in which each comes first.
std::vector<std::string> words_of(const std::vector<Point>& runs,
                                  std::vector<std::string> Point::* words) {
  std::vector<std::string> all;
  std::unordered_set<std::string_view> known;
  for (const Point& run : runs)
    for (const std::string& word : run.*words)
      if (known.insert(word).second) all.push_back(word);
  return all;
}

/// Of one number that runs may lack.
std::optional<Measured> over_runs(const std::vector<Point>& runs,
                                  std::optional<Measured> Point::* number) {
  std::vector<double> values;
  double half_unit = 0;
  for (const Point& run : runs)
    if (run.*number) {
      values.push_back((run.*number)->mean);
      half_unit = std::max(half_unit, (run.*number)->half_unit);
    }
  return measured(values, half_unit);
}

/// Means of those parts that every run has.
void add_kinds(const std::vector<Point>& runs, Point& point) {
  point.kinds.clear();
  for (const auto& [kind, energy] : runs.front().kinds) {
    double sum = 0;
    for (const Point& run : runs) {
      const auto own = run.kinds.find(kind);
      sum += own == run.kinds.end() ? std::nan("") : own->second;
    }
    if (std::isfinite(sum)) point.kinds[kind] = sum / double(runs.size());
  }
}

/// A job with several attempts states its wall time, and the device hours of its repeats give
/// theirs.
std::optional<Measured> mean_wall(std::vector<Point> runs) {
  if (std::ranges::none_of(runs, [](const Point& run) { return run.wall.has_value(); })) return {};
  for (Point& run : runs)
    if (const auto hours = run.wall_hours(); hours && !run.wall) run.wall = Measured{*hours};
  return over_runs(runs, &Point::wall);
}

Point mean_of(const std::vector<Point>& runs) {
  Point point = runs.front();
  point.repeats = int(runs.size());
  point.evaluations.clear();
  point.energy_kwh = over_runs(runs, &Point::energy_kwh);
  point.modelled_kwh = over_runs(runs, &Point::modelled_kwh);
  point.device_hours = over_runs(runs, &Point::device_hours);
  point.wall = mean_wall(runs);
  point.whole_kwh = over_runs(runs, &Point::whole_kwh);
  point.error = over_runs(runs, &Point::error);
  for (const Point& run : runs) {
    if (run.energy_kwh && run.device_hours)
      point.singles.push_back({run.energy_kwh->mean, run.device_hours->mean});
    if (run.error) point.errors.push_back(run.error->mean);
    point.was_continued |= run.was_continued;
    point.ranks_changed |= run.ranks_changed;
    if (run.bias) point.bias = std::max(point.bias.value_or(0), *run.bias);
    point.evaluations.insert(point.evaluations.end(), run.evaluations.begin(),
                             run.evaluations.end());
  }
  for (const auto words :
       {&Point::seeds, &Point::behind, &Point::ids, &Point::partial, &Point::partial_devices})
    point.*words = words_of(runs, words);
  add_kinds(runs, point);
  // The mean of what the repeats took, which may differ by a batch.
  for (const auto number : {&Point::samples, &Point::tokens, &Point::passes, &Point::sent_bytes,
                            &Point::waiting, &Point::start_up_hours, &Point::peak_bytes}) {
    double sum = 0;
    for (const Point& run : runs) sum += (run.*number).value_or(std::nan(""));
    point.*number = std::isfinite(sum) ? std::optional(sum / double(runs.size())) : std::nullopt;
  }
  return point;
}

/// What a configuration has in common in all series: the two keys below begin with it.
std::string configuration_key(const Point& point) {
  return fmt::format("{}\n{}\n{}\n{} {} {} {} {} {}\n", point.variant, point.hardware, point.label,
                     point.devices, point.local_batch.value_or(-1), point.global_batch.value_or(-1),
                     point.data_set.value_or(-1), point.epochs.value_or(-1), point.repeats);
}

std::string key_of(const std::optional<Measured>& number) {
  return fmt::format("{} {}", number->mean, number->deviation.value_or(-1));
}

/// Two points are of the same runs if both keys, or either one, are the same: the records behind
/// them, and the numbers of means that a table has.
struct Identity {
  std::string behind;
  std::string numbers = {};  ///< empty: they say too little
  bool by_records;           ///< whether the first one can tell

  explicit Identity(const Point& point)
      : behind(configuration_key(point)), by_records(!point.singles.empty()) {
    if (point.energy_kwh && point.energy_kwh->deviation && point.device_hours)
      numbers = behind + key_of(point.energy_kwh) + ' ' + key_of(point.device_hours);
    for (const std::string& record : point.behind) behind += '\n' + record;
  }
};

}  // namespace

std::optional<double> Point::nodes() const {
  if (!devices_per_node || *devices_per_node <= 0 || devices < 1) return {};
  return std::max(1.0, std::ceil(devices / *devices_per_node));
}

std::optional<double> Point::wall_hours() const {
  if (wall && wall->mean > 0) return wall->mean;
  if (!device_hours || devices < 1 || device_hours->mean <= 0) return {};
  return device_hours->mean / devices;
}

std::string_view metered_parts(const Point& point) {
  const auto& kinds = point.kinds;
  if (!point.energy_kwh || point.label != "measured") return "";
  if (point.of_nodes) return "whole nodes";
  if (!kinds.contains("gpu")) return "";
  return kinds.size() == 1 ? "GPUs alone" : "GPUs and processors";
}

bool of_different_parts(const Point& a, const Point& b) {
  const std::string_view one = metered_parts(a), other = metered_parts(b);
  return !one.empty() && !other.empty() && one != other;
}

std::vector<Point> grouped(const std::vector<Point>& rows) {
  std::vector<std::vector<Point>> groups;
  std::map<std::string, std::size_t> places;  // of groups, by what repeats have in common
  for (const Point& row : rows) {
    const auto [place, is_new] = row.repeats == 1
                                     ? places.emplace(key_of_repeats(row), groups.size())
                                     : std::pair(places.end(), true);
    if (is_new)
      groups.push_back({row});
    else
      groups[place->second].push_back(row);
  }
  std::vector<Point> points;
  for (const auto& group : groups)
    points.push_back(group.front().repeats == 1 ? mean_of(group) : group.front());
  return points;
}

std::vector<Point> distinct(const std::vector<Point>& points) {
  std::vector<Point> once;
  std::unordered_set<std::string> known;
  for (const Point& point : points) {
    const Identity identity(point);
    if ((identity.by_records && known.contains(identity.behind)) ||
        (!identity.numbers.empty() && known.contains(identity.numbers)))
      continue;
    known.insert(identity.behind);
    if (!identity.numbers.empty()) known.insert(identity.numbers);
    once.push_back(point);
  }
  return once;
}

std::vector<Point> of_one_series(const std::vector<Point>& points) {
  std::unordered_map<std::string, std::set<std::string_view>> series;
  for (const Point& point : points) {
    const Identity identity(point);
    for (const std::string* key : {&identity.behind, &identity.numbers})
      if (!key->empty()) series[*key].insert(point.series);
  }
  std::vector<Point> own;
  for (const Point& point : points) {
    const Identity identity(point);
    const bool shared = (identity.by_records && series[identity.behind].size() > 1) ||
                        (!identity.numbers.empty() && series[identity.numbers].size() > 1);
    if (!shared) own.push_back(point);
  }
  return own;
}

std::vector<Series> series_of(const std::vector<Point>& points) {
  std::vector<Series> all;
  std::unordered_map<std::string_view, std::size_t> places;
  for (const Point& point : points) {
    const auto [place, is_new] = places.emplace(point.series, all.size());
    if (is_new) all.push_back({.name = point.series, .points = {}});
    all[place->second].points.push_back(point);
  }
  for (Series& series : all) std::ranges::stable_sort(series.points, {}, &Point::devices);
  return all;
}

}  // namespace parajoule::results

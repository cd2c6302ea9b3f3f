#include "runs/study/plan.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/public_names.h"
#include "base/seed.h"
#include "base/text.h"
#include "runs/experiment/keys.h"

namespace parajoule::study {
namespace {

/// One more setting, with each of its values, for all `points`.
std::vector<Point> times(const std::vector<Point>& points, const Axis& axis) {
  std::vector<Point> more;
  for (const Point& point : points)
    for (const std::string& value : axis.values) {
      Point next = point;
      next.set.push_back({axis.key, value});
      if (!is(axis.key, experiment::Key::column) && axis.key != "seed")
        for (std::string& series : next.series) series += fmt::format(", {}", value);
      more.push_back(std::move(next));
    }
  return more;
}

std::vector<Point> times(const std::vector<Point>& points, const std::vector<Case>& cases) {
  std::vector<Point> more;
  for (const Point& point : points)
    for (const Case& each : cases) {
      Point& next = more.emplace_back(point);
      next.of_case = each.name;
      next.set.insert(next.set.end(), each.set.begin(), each.set.end());
      for (std::string& series : next.series) series += ", " + each.name;
    }
  return more;
}

Point scaled(const Regime& regime, std::int64_t ranks, std::int64_t batch) {
  Point point{
      .set = {{"ranks", fmt::format("{}", ranks)}, {regime.batch, fmt::format("{}", batch)}},
      .series = {regime.name}};
  if (regime.batch_sizes.size() > 1) point.series = {fmt::format("{} {}", regime.name, batch)};
  if (!regime.all_data_at) return point;
  const double fraction = double(ranks) / double(*regime.all_data_at);
  point.set.push_back({"data_fraction", fmt::format("{}", fraction)});
  if (fraction > 1)
    point.refused =
        fmt::format("{} ranks would need {} times the data set: {} ranks already share all of it",
                    ranks, fraction, *regime.all_data_at);
  return point;
}

std::vector<Point> without_axes(const Study& study) {
  if (study.regimes.empty()) return {{.set = {}, .series = {study.name}}};
  std::vector<Point> points;
  for (const Regime& regime : study.regimes)
    for (const std::int64_t batch : regime.batch_sizes)
      for (const std::int64_t ranks : regime.ranks) points.push_back(scaled(regime, ranks, batch));
  return points;
}

}  // namespace

std::int64_t count_runs(const Study& study) {
  double all = study.regimes.empty() ? 1 : 0;  // no product of sizes is too large for it
  for (const Regime& regime : study.regimes)
    all += double(regime.batch_sizes.size()) * double(regime.ranks.size());
  for (const Axis& axis : study.axes) all *= double(axis.values.size());
  all *= double(std::max<std::size_t>(1, study.cases.size()));
  all *= double(std::max<std::size_t>(1, study.seeds.size())) * double(study.repeats);
  if (all > double(most_runs))
    throw base::Error(
        base::Fault::usage,
        fmt::format("{}: {:.0f} runs, but a study may have at most {}; take fewer values, seeds or "
                    "repeats, or divide it into several studies",
                    base::shown(study.name), all, most_runs));
  return std::int64_t(all);
}

std::vector<Point> points_of(const Study& study) {
  std::vector<Point> points = without_axes(study);
  if (!study.cases.empty()) points = times(points, study.cases);
  for (const Axis& axis : study.axes) points = times(points, axis);
  if (study.seeds.empty()) return points;
  Axis seeds{.key = "seed", .values = {}};
  for (const std::int64_t seed : study.seeds) seeds.values.push_back(fmt::format("{}", seed));
  return times(points, seeds);
}

std::string spoken(std::vector<Assignment> set) {
  for (Assignment& said : set) said.key = base::public_name(said.key);
  return point_name(set);
}

std::string point_name(const std::vector<Assignment>& set) {
  if (set.empty()) return "as the experiment says";
  std::string text;
  for (const Assignment& said : set)
    text += fmt::format("{}{} {}", text.empty() ? "" : ", ", said.key, said.value);
  return text;
}

std::vector<Turn> order(std::size_t points, std::int64_t repeats, std::uint64_t seed) {
  std::vector<Turn> turns;
  for (std::int64_t repeat = 1; repeat <= repeats; ++repeat) {
    base::Stream random{seed, std::uint64_t(repeat)};
    const std::size_t begin = turns.size();
    for (std::size_t point = 0; point < points; ++point) turns.push_back({point, repeat});
    for (std::size_t left = points; left > 1; --left)
      std::swap(turns[begin + left - 1], turns[begin + random.below(left)]);
  }
  return turns;
}

}  // namespace parajoule::study

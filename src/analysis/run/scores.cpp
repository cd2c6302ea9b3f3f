#include "analysis/run/scores.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "analysis/statistics/difference.h"

namespace parajoule::run {
namespace {

/// An evaluation counts as being at some work within this share of it. Epochs differ by a last
/// batch, and a long run knows its steps only in blocks.
constexpr double same_work = 0.01;

using Curves = std::vector<std::span<const ScorePoint>>;

/// Returns the points of each run that has the score. A line from the untrained model would say
/// little, so that one is left out.
Curves trained_curves(std::span<const Scores> runs, const std::string& name) {
  Curves curves;
  for (const Scores& scores : runs) {
    const auto series = std::ranges::find(scores, name, &ScoreSeries::name);
    if (series == scores.end()) continue;
    const auto& points = series->points;
    curves.emplace_back(std::ranges::upper_bound(points, 0.0, {}, &ScorePoint::steps),
                        points.end());
  }
  return curves;
}

std::optional<double> common_work(const std::array<Curves, 2>& versions, WorkUnit unit) {
  double earliest = 0, latest = std::numeric_limits<double>::infinity();
  for (const Curves& curves : versions)
    for (const auto curve : curves) {
      if (curve.empty()) return {};
      earliest = std::max(earliest, curve.front().work(unit));
      latest = std::min(latest, curve.back().work(unit));
    }
  if (latest <= 0 || earliest - latest > same_work * latest) return {};
  return latest;
}

/// `work` is from `common_work`, so each curve has a point there or on both sides of it.
ScoreComparison::Side side_at(const Curves& curves, WorkUnit unit, double work) {
  const auto work_of = [&](const ScorePoint& point) { return point.work(unit); };
  const auto distance = [&](const ScorePoint& point) { return std::abs(work_of(point) - work); };
  ScoreComparison::Side side;
  std::vector<double> values;
  for (const auto curve : curves) {
    const ScorePoint nearest = std::ranges::min(curve, {}, distance);
    if (distance(nearest) <= same_work * work) {
      values.push_back(nearest.value);
      continue;
    }
    const auto after =
        std::ranges::find_if(curve, [&](const ScorePoint& point) { return work_of(point) > work; });
    const ScorePoint& before = *std::prev(after);
    const double part = (work - work_of(before)) / (work_of(*after) - work_of(before));
    values.push_back((1 - part) * before.value + part * after->value);
    side.is_interpolated = true;
  }
  side.values = *statistics::sample_of(values);
  if (!std::isfinite(side.values.deviation.value_or(0))) side.values.deviation.reset();
  return side;
}

ScoreComparison compare_curves(const std::string& name, const std::array<Curves, 2>& versions,
                               WorkUnit unit) {
  ScoreComparison comparison{.name = name, .unit = unit, .work = common_work(versions, unit)};
  if (!comparison.work) return comparison;
  comparison.sides = {side_at(versions[0], unit, *comparison.work),
                      side_at(versions[1], unit, *comparison.work)};
  const auto &first = comparison.sides[0].values, &second = comparison.sides[1].values;
  if (!first.deviation || !second.deviation) return comparison;
  constexpr double largest_deviation = 1e50;  // Welch's degrees have its fourth power.
  if (std::max(*first.deviation, *second.deviation) > largest_deviation) return comparison;
  // Runs with one seed may agree exactly, and Welch's test then has no result.
  const bool agree = std::max(*first.deviation, *second.deviation) < 1 / largest_deviation;
  comparison.half_width = agree ? 0 : statistics::difference(first, second).value().half_width;
  return comparison;
}

}  // namespace

double ScorePoint::work(WorkUnit unit) const {
  return Work{.steps = steps, .samples = samples, .tokens = tokens}.count(unit);
}

std::vector<ScoreComparison> compare_scores(std::span<const Scores> first,
                                            std::span<const Scores> second, WorkUnit unit) {
  std::vector<ScoreComparison> comparisons;
  for (const Scores& scores : first)
    for (const ScoreSeries& series : scores) {
      if (std::ranges::contains(comparisons, series.name, &ScoreComparison::name)) continue;
      const std::array versions = {trained_curves(first, series.name),
                                   trained_curves(second, series.name)};
      if (!versions[1].empty()) comparisons.push_back(compare_curves(series.name, versions, unit));
    }
  return comparisons;
}

}  // namespace parajoule::run

#include "analysis/predict/plan/curve.h"

#include <cmath>
#include <iterator>
#include <utility>
#include <vector>

#include "base/error.h"

namespace parajoule::plan {
namespace {

/// Between two neighbouring points.
struct Piece {
  double width;
  double secant;
};

/// At a point between two pieces: their secants' harmonic mean, weighted by the widths.
double slope_between(const Piece& left, const Piece& right) {
  if (left.secant * right.secant <= 0) return 0;
  const double v0 = 2 * right.width + left.width, v1 = right.width + 2 * left.width;
  return (v0 + v1) / (v0 / left.secant + v1 / right.secant);
}

/// At the first or the last point, by the parabola through three points, limited so that the curve
/// stays monotone. `own`: the piece that ends there.
double slope_at_end(const Piece& own, const Piece& next) {
  const double slope = ((2 * own.width + next.width) * own.secant - own.width * next.secant) /
                       (own.width + next.width);
  if (slope * own.secant <= 0) return 0;
  const bool turns = own.secant * next.secant <= 0;
  return turns && std::abs(slope) > 3 * std::abs(own.secant) ? 3 * own.secant : slope;
}

}  // namespace

Curve::Curve(std::map<double, double> points) : points_(std::move(points)) {
  base::ensure(!points_.empty(), "a curve has a point");
  std::vector<Piece> pieces;
  for (auto left = points_.begin(), right = std::next(left); right != points_.end();
       left = right++) {
    const double width = right->first - left->first;
    pieces.push_back({width, (right->second - left->second) / width});
  }
  std::size_t i = 0;
  for (const auto& [x, y] : points_) {
    const bool first = i == 0, last = i == pieces.size();
    double slope = 0;
    if (pieces.size() == 1)
      slope = pieces[0].secant;
    else if (pieces.size() > 1)
      slope = first  ? slope_at_end(pieces[0], pieces[1])
              : last ? slope_at_end(pieces[i - 1], pieces[i - 2])
                     : slope_between(pieces[i - 1], pieces[i]);
    slopes_.emplace(x, slope);
    ++i;
  }
}

double Curve::at(double x) const {
  base::ensure(reaches(x), "a curve is asked between its points");
  const auto right = points_.lower_bound(x);
  if (right->first == x) return right->second;
  const auto left = std::prev(right);
  const double width = right->first - left->first, part = (x - left->first) / width;
  const double rest = 1 - part;
  return (1 + 2 * part) * rest * rest * left->second +
         part * rest * rest * width * slopes_.at(left->first) +
         part * part * (3 - 2 * part) * right->second -
         part * part * rest * width * slopes_.at(right->first);
}

double Curve::gap(double x) const {
  const auto right = points_.lower_bound(x);
  if (right->first == x) return 0;
  return std::log2(right->first / std::prev(right)->first);
}

}  // namespace parajoule::plan

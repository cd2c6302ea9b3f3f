#include "metering/energy/curve.h"

#include <algorithm>

#include "metering/energy/condense.h"
#include "metering/energy/timing.h"

namespace parajoule::energy {

using base::Seconds;

namespace {

Seconds delay_of(const Series& series, std::optional<Seconds> window) {
  return series.description.quantity == Quantity::energy ? Seconds(0)
                                                         : window.value_or(Seconds(0)) / 2;
}

/// The series has a value.
Seconds first_moment(const Series& series) {
  const auto first = std::ranges::find_if(
      series.rows, [](const Row& row) { return std::holds_alternative<double>(row.reading); });
  return first->at - delay_of(series, series.description.window);
}

}  // namespace

std::vector<Piece> pieces_of(const Series& series, std::optional<Seconds> window) {
  const std::vector<Point> points = points_of(series, delay_of(series, window));
  if (points.size() < 2) return {};
  if (series.description.quantity != Quantity::energy)
    return pieces_of_power(points, delay_of(series, window));
  const Seconds update =
      std::max(series.description.update_period, found_update_period(series)).value_or(Seconds(0));
  return pieces_of_counter(points, series.condensed ? Seconds::max() : update);
}

SourceCurve::SourceCurve(const Series& series, const Description& description,
                         std::vector<Point> known)
    : label_(description.label), pieces_(pieces_of(series, description.window)) {
  add_up();
  if (known.empty() || pieces_.empty()) return;
  pass_through(std::move(known), joules_until(first_moment(series)));
  add_up();
}

void SourceCurve::add_up() {
  joules_before_.clear();
  for (double joules = 0; const Piece& piece : pieces_) {
    joules_before_.push_back(joules);
    joules += piece.joules();
  }
}

/// Each piece keeps its energy, whatever `known` says.
void SourceCurve::pass_through(std::vector<Point> known, double joules_at_first) {
  std::ranges::sort(known, {}, &Point::at);
  std::vector<Piece> divided;
  auto point = known.begin();
  for (std::size_t i = 0; i < pieces_.size(); ++i) {
    const Piece& piece = pieces_[i];
    Point from{piece.span.begin, 0};
    const auto go_to = [&](Point to) {
      const double watts = (to.value - from.value) / (to.at - from.at).count();
      divided.push_back({.span = {from.at, to.at}, .from = watts, .to = watts});
      from = to;
    };
    for (; point != known.end() && point->at < piece.span.end; ++point) {
      const double joules = joules_at_first + point->value - joules_before_[i];
      if (point->at > from.at)
        go_to({point->at, std::min(std::max(joules, from.value), piece.joules())});
    }
    if (from.at > piece.span.begin)
      go_to({piece.span.end, piece.joules()});
    else
      divided.push_back(piece);
  }
  pieces_ = std::move(divided);
}

double SourceCurve::joules_until(Seconds moment) const {
  const auto next = std::ranges::upper_bound(pieces_, moment, {},
                                             [](const Piece& piece) { return piece.span.begin; });
  if (next == pieces_.begin()) return 0;
  const auto place = std::size_t(next - pieces_.begin() - 1);
  const Span span = pieces_[place].span;
  return joules_before_[place] + pieces_[place].joules({span.begin, std::min(moment, span.end)});
}

base::Joules SourceCurve::between(Span span) const {
  return {span.end > span.begin ? joules_until(span.end) - joules_until(span.begin) : 0};
}

void RecentCurve::update(const Series& so_far, std::span<const Row> later, Seconds oldest) {
  Series fresh{so_far.description, {}};
  const Row* last = last_value(so_far.rows);
  if (last) fresh.rows.push_back(*last);
  fresh.rows.insert(fresh.rows.end(), later.begin(), later.end());
  if (!last_value(fresh.rows)) return;
  Point now{first_moment(fresh), 0};
  if (last)
    now.value =
        SourceCurve(so_far, so_far.description).between({first_moment(so_far), now.at}).value;
  std::erase_if(points_, [&](Point point) { return point.at < oldest || point.at >= now.at; });
  points_.push_back(now);
  for (const Piece& piece : pieces_of(fresh, fresh.description.window)) {
    if (piece.span.end <= now.at) continue;
    if (piece.span.begin > now.at) points_.push_back({piece.span.begin, now.value});
    points_.push_back(now = {piece.span.end, now.value + piece.joules()});
  }
  place_ = 0;
}

double RecentCurve::joules_at(Seconds moment, Point earlier) const {
  if (points_.empty()) return earlier.value;
  while (place_ < points_.size() && points_[place_].at <= moment) ++place_;
  while (place_ > 0 && points_[place_ - 1].at > moment) --place_;
  if (place_ == points_.size()) return points_.back().value;
  const Point from = place_ > 0 ? points_[place_ - 1] : earlier, to = points_[place_];
  if (moment <= from.at) return from.value;
  return from.value + (to.value - from.value) * ((moment - from.at) / (to.at - from.at));
}

}  // namespace parajoule::energy

#include "metering/energy/division.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "metering/energy/integrate.h"

namespace parajoule::energy {

using base::Joules;
using base::Seconds;

namespace {

constexpr double nearly_all = 0.98;
constexpr double of_rounding = 1e-9;
constexpr double of_a_jump = 1.13;   // as at the end of a single span: 1.96 / sqrt(3)
constexpr double above_highest = 4;  // devices at rest draw about a fifth of their most

}  // namespace

bool Division::Stretch::full() const { return within >= nearly_all * length; }
bool Division::Stretch::empty() const { return within <= (1 - nearly_all) * length; }

Division::Division(const Readings& readings)
    : update_(readings.update.count()),
      renewal_(readings.renewal.count()),
      step_(readings.step),
      changes_found_(readings.changes_found) {
  bool whole = true;
  for (std::size_t i = 0; i < readings.pieces.size(); ++i) {
    const Piece& piece = readings.pieces[i];
    const Seconds inside = std::min(piece.span.end, readings.hull.end) -
                           std::max(piece.span.begin, readings.hull.begin);
    const Seconds within = readings.parts[i].time;
    if (whole) stretches_.emplace_back();
    Stretch& last = stretches_.back();
    last.length += piece.span.length().count();
    last.within += within.count();
    last.beside += std::max(Seconds(0), inside - within).count();
    last.joules += piece.joules();
    whole = !piece.goes_on && last.length >= renewal_ * (1 - of_rounding);
  }
  for (Stretch& stretch : stretches_) {
    if (stretch.beside < of_rounding * stretch.length) stretch.beside = 0;
    if (stretch.within + stretch.beside <= 0) continue;
    powers_.take(stretch.watts());
    shows_within_ |= stretch.full();
    shows_beside_ |= stretch.beside >= nearly_all * stretch.length;
  }
}

Joules Division::error() const {
  double bounds = 0, variance = 0;
  for (std::size_t i = 0; i < stretches_.size(); ++i) {
    const Stretch& stretch = stretches_[i];
    if (i > 0) variance += variance_between(stretches_[i - 1], stretch);
    if (stretch.within <= 0 || stretch.beside <= 0) continue;
    const double behind = powers_.width() * std::min(update_ / 3, stretch.mixed());
    if (changes_found_ && borders(i)) {
      variance += squared(powers_.width() * stretch.mixed()) / 3;
      bounds += behind;
    } else {
      bounds += std::min(extreme(stretch), by_others(stretch) + behind);
    }
  }
  return {std::hypot(bounds, half_width(variance).value)};
}

/// Whether the region fills one neighbour of a stretch and has nothing of the other.
bool Division::borders(std::size_t i) const {
  if (i == 0 || i + 1 == stretches_.size()) return false;
  const Stretch &before = stretches_[i - 1], &after = stretches_[i + 1];
  return (before.full() && after.empty()) || (before.empty() && after.full());
}

double Division::extreme(const Stretch& stretch) const {
  const double watts = std::abs(stretch.watts());
  const double beyond = above_highest * powers_.high - watts;
  const double too_much = std::min(watts * stretch.within, beyond * stretch.beside);
  const double too_little = std::min(watts * stretch.beside, beyond * stretch.within);
  return std::max(too_much, too_little);
}

double Division::by_others(const Stretch& stretch) const {
  // One that is nearly full, or nearly empty, knows no more than the others like it.
  const bool knows = !stretch.full() && !stretch.empty() && (shows_within_ || shows_beside_);
  if (!knows) return std::numeric_limits<double>::infinity();
  double moved = stretch.mixed();
  if (!shows_beside_) moved = stretch.within;
  if (!shows_within_) moved = stretch.beside;
  return of_a_jump * powers_.width() * moved;
}

double Division::variance_between(const Stretch& before, const Stretch& after) const {
  if (before.within + before.beside <= 0 || after.within + after.beside <= 0) return 0;
  const double behind = std::max(before.watts(), after.watts()) * renewal_;
  return squared(after.share() - before.share()) * (squared(step_) + squared(behind)) / 12;
}

}  // namespace parajoule::energy

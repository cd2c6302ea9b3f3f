#pragma once

// The arithmetic under `account`: energy of a counter and of a series of powers.

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "metering/energy/account.h"
#include "metering/energy/pieces.h"

namespace parajoule::energy {

struct Integral {
  std::optional<base::Joules> energy = {};
  std::optional<base::Watts> peak = {};
  base::Joules resolution = {};  ///< half width of a 95 % interval
  base::Seconds covered{0};
  std::optional<base::Seconds> found_period = {};  ///< of the sensor, seen in the readings
  std::vector<std::string> remarks = {};
};

/// Readings with what of them lies in the spans.
struct Laid {
  std::vector<Point> points;
  std::vector<Piece> pieces = {};
  std::vector<Part> parts = {};
  std::optional<base::Seconds> found_period = {};
  base::Seconds update{0};  ///< the stated period, or the found one if that is longer

  base::Joules energy() const;
  base::Seconds covered() const;
};

/// The energy of spans that follow each other and do not overlap. Where one ends as the next begins
/// the errors there cancel; what else lies between them is in `Division`.
Integral integrate(const Series& series, std::span<const Span> spans);

/// End minus start. What its uncertainty is made of, as variances:
///   counter step r, at both ends                       r^2 / 6
///   update period u at mean power P, at both ends      (P u)^2 / 6
///   an end at the fraction f between readings h apart  (A h f (1 - f))^2 / 3
///   energy lost in a reset of length h                 (P h)^2 / 3
///   a standstill h up to the end, unlike any before    (P' h)^2 / 3, P' the power until then
/// A is the range of the power seen, also just before and after; the third is that of a power which
/// jumps by A once within h, at any moment alike. `hull`: from the first begin to the last end.
Integral integrate_counter(const Series& series, const Laid& readings, Span hull);

/// Trapezoid rule on the line through the readings, as variances:
///   scatter of neighbours, P_i - P_i-1, h_i apart      sum of (h_i (P_i - P_i-1))^2 / 2
///   a stretch h that is bridged or held at an end      (A h)^2 / 12
///   the step r of the sensor or of what was told, over the time t     (r t)^2 / 12
/// Where the readings show that the number is renewed less often than it is read, h is that period.
/// At both ends, where the power moves by J, a window w blurs J w / 8 out of the span, and a number
/// that is up to u old when it is read is J u / 2 behind.
Integral integrate_power(const Series& series, const Laid& readings, Span hull);

/// The half width of a 95 % interval, of the normal distribution with this variance.
base::Joules half_width(double variance);

/// No number, and why.
Integral without_number(const Series& series, Span span, std::string why);

}  // namespace parajoule::energy

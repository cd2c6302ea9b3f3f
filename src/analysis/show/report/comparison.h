#pragma once

// Two sets of runs, configuration by configuration: is the second worse by more than is allowed?

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/show/report/terms.h"

namespace parajoule::report {

/// "energy_joules>+3%": worse if it grows by more than three per cent; `<` if it falls.
struct Limit {
  std::string quantity;
  bool above;
  double percent;
};

/// Throws Error{usage} that names the quantities and shows the form.
Limit limit_of(std::string_view text);

enum class Judgement { within, worse, unknown };

struct Comparison {
  std::string quantity;
  int configurations = 0;                     ///< that both sets have, with this quantity
  int repeats = 0;                            ///< the fewest of any of them on either side
  std::optional<double> change_percent = {};  ///< second against first
  std::optional<double> half_width = {};      ///< of its 95 % interval, in per cent
  double low = 0, high = 0;  ///< its ends; of several configurations not equally far away
  /// Of errors that are percentages also the difference, in percentage points.
  std::optional<double> change_points = {};
  std::optional<double> half_width_points = {};
};

/// Of one configuration, Welch's interval of the difference of the means; of several, Student's
/// over the logarithms of their ratios, each configuration a pair. Where a side has a configuration
/// in several series, or on several kinds of hardware, only those of one name are compared.
Comparison compared(const std::vector<Point>& first, const std::vector<Point>& second,
                    std::string_view quantity);
/// Of two points, whatever their configurations.
Comparison compared(const Point& first, const Point& second, std::string_view quantity);

/// "-53.00 ± 11.00 %"; of an error "+0.50 points (+6.25 %)"; a dash without a change.
std::string change_text(const Comparison& comparison);
/// "53 ± 11 %", "53 %": how much the second differs from the first, either way.
std::string amount_text(const Comparison& comparison);
/// "takes 53 ± 11 % less energy" of the second against the first, "took 53 % less energy" without
/// an interval, and both ends of one that includes zero. `what`: energy, time.
std::string change_text(const Comparison& comparison, std::string_view what);

/// Whether the interval leaves no change at all out.
bool is_beyond_chance(const Comparison& comparison);

/// Worse, if the whole interval lies beyond the limit; within, if none of it does; else unknown.
Judgement judged(const Comparison& comparison, const Limit& limit);
/// Where nobody sets a limit: worse, if the whole interval lies above nothing; unknown without an
/// interval; else within: as good or better, as far as can be told.
Judgement judged(const Comparison& comparison);

/// The quantity of the verdict on two trainings. It needs their runs, and not only their points.
inline constexpr std::string_view equal_work = "joules_for_equal_work";

/// With a name after it, this is the quantity of a score in that verdict.
inline constexpr std::string_view score_prefix = "score.";

/// The quantities of points: energy_joules, wall_seconds, device_hours, joules_per_sample, error.
const std::vector<std::string_view>& compared_quantities();

}  // namespace parajoule::report

#include "metering/energy/points.h"

#include <fmt/format.h>

#include "base/parse.h"

namespace parajoule::energy {

using base::Seconds;

namespace {

/// The number that the detail of a late gap begins with: `4 rounds left out`. 0 if there is none.
int rounds_left_out(const Gap& gap) { return base::leading_number<int>(gap.detail).value_or(0); }

std::string late_text(int times, int missing) {
  return fmt::format("the meter was late {}; {} missing",
                     times == 1 ? "once" : fmt::format("{} times", times),
                     missing == 1 ? "1 reading is" : fmt::format("{} readings are", missing));
}

}  // namespace

std::vector<Point> points_of(const Series& series, Seconds earlier) {
  std::vector<Point> points;
  for (const Row& row : series.rows)
    if (const auto* value = std::get_if<double>(&row.reading))
      points.push_back({row.at - earlier, *value});
  return points;
}

std::vector<std::string> gaps_told(const Series& series, Span span) {
  std::vector<std::string> told;
  using Cause = Gap::Cause;
  for (Cause cause : {Cause::failed, Cause::implausible, Cause::reset, Cause::missed_wrap,
                      Cause::suspended, Cause::late}) {
    int count = 0, missing = 0;
    const Gap* first = nullptr;
    for (const Row& row : series.rows) {
      const auto* gap = std::get_if<Gap>(&row.reading);
      if (!gap || gap->cause != cause || row.at < span.begin || row.at > span.end) continue;
      if (count++ == 0) first = gap;
      if (cause == Cause::late) missing += rounds_left_out(*gap);
    }
    if (missing > 0)
      told.push_back(late_text(count, missing));
    else if (count == 1)
      told.push_back(written(*first));
    else if (count > 1)
      told.push_back(fmt::format("{} {} times{}{}", written({cause, ""}), count,
                                 first->detail.empty() ? "" : ": ", first->detail));
  }
  return told;
}

}  // namespace parajoule::energy

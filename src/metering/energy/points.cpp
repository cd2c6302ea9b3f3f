#include "metering/energy/points.h"

#include <fmt/format.h>

#include "base/parse.h"

namespace parajoule::energy {

using base::Seconds;

namespace {

/// The number that the detail of a late gap begins with: `4 rounds left out`. 0 if there is none.
int rounds_left_out(const Gap& gap) { return base::leading_number<int>(gap.detail).value_or(0); }

std::string late_text(std::int64_t times, std::int64_t missing) {
  return fmt::format("the meter was late {}; {} missing",
                     times == 1 ? "once" : fmt::format("{} times", times),
                     missing == 1 ? "1 reading is" : fmt::format("{} readings are", missing));
}

}  // namespace

std::vector<Point> points_of(const Series& series, Seconds earlier) {
  std::vector<Point> points;
  points.reserve(series.rows.size());
  for (const Row& row : series.rows)
    if (const auto* value = std::get_if<double>(&row.reading))
      points.push_back({row.at - earlier, *value});
  return points;
}

void GapCounts::add(const Gap& gap) {
  ++by_cause.at(std::size_t(gap.cause) - 1);
  if (gap.cause == Gap::Cause::late) missed_rounds += std::max(0, rounds_left_out(gap));
}

GapCounts count_gaps(const Series& series, Span span) {
  if (const Condensed* all = series.condensed_over(span)) return all->gaps;
  GapCounts counts;
  for (const Row& row : series.rows)
    if (const auto* gap = std::get_if<Gap>(&row.reading);
        gap && row.at >= span.begin && row.at <= span.end)
      counts.add(*gap);
  return counts;
}

std::vector<std::string> gaps_told(const Series& series, Span span) {
  const GapCounts counts = count_gaps(series, span);
  std::vector<std::string> told;
  using Cause = Gap::Cause;
  for (Cause cause : {Cause::failed, Cause::implausible, Cause::reset, Cause::missed_wrap,
                      Cause::suspended, Cause::late}) {
    const std::int64_t count = counts.of(cause);
    const Gap* first = nullptr;
    for (auto row = series.rows.begin(); count > 0 && !first && row != series.rows.end(); ++row) {
      const auto* gap = std::get_if<Gap>(&row->reading);
      if (gap && gap->cause == cause && row->at >= span.begin && row->at <= span.end) first = gap;
    }
    if (!first) continue;
    if (cause == Cause::late && counts.missed_rounds > 0)
      told.push_back(late_text(count, counts.missed_rounds));
    else if (count == 1)
      told.push_back(written(*first));
    else if (count > 1)
      told.push_back(fmt::format("{} {} times{}{}", written({cause, ""}), count,
                                 first->detail.empty() ? "" : ": ", first->detail));
  }
  return told;
}

}  // namespace parajoule::energy

#include "metering/energy/counter_losses.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <set>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "metering/energy/counting.h"

namespace parajoule::energy {
namespace {

using base::Joules;
using base::Seconds;
using base::Watts;

/// Returns how long the counter may stand still, by its stated period and by its other readings.
std::optional<Seconds> longest_usual_standstill(const CheckedSource& counter) {
  constexpr double margin = 5;
  constexpr std::size_t few_changes = 5;
  constexpr Seconds without_a_pace{5};
  std::vector<Point> changes = points_of(counter.series, Seconds(0));
  const auto repeated = std::ranges::unique(changes, {}, &Point::value);
  changes.erase(repeated.begin(), repeated.end());
  const Seconds stated = margin * 2 * counter.update();
  if (changes.size() > few_changes) return std::max(stated, margin * usual_distance(changes));
  if (!counter.description().update_period) return {};
  return std::max(stated, without_a_pace);
}

bool has_reset(const Series& counter, Span span) {
  return std::ranges::any_of(rows_near(counter.rows, span), [&](const Row& row) {
    const auto* gap = std::get_if<Gap>(&row.reading);
    return gap != nullptr && gap->cause == Gap::Cause::reset && row.at > span.begin &&
           row.at <= span.end;
  });
}

/// Returns the time in which a counter stood still, and whose energy no later step has brought.
Seconds stalled_time(const CheckedSource& counter, Span span) {
  constexpr double least_steps = 100;      // A coarse counter stands still at a low power.
  constexpr double least_caught_up = 0.5;  // of the energy at the mean power
  if (counter.description().may_rest) return Seconds(0);
  const auto all = standstills(counter.series, span, 10 * counter.update());
  const auto usual = all.empty() ? std::nullopt : longest_usual_standstill(counter);
  Seconds stalled{0};
  for (const Standstill& still : all) {
    const double expected = (*counter.account.mean_power * still.span.length()).value;
    if (usual && still.span.length() > *usual && still.next_step < least_caught_up * expected &&
        expected > least_steps * counter.description().resolution.value_or(0) &&
        !has_reset(counter.series, still.span))
      stalled += still.span.length();
  }
  return stalled;
}

}  // namespace

std::string slipping_counter(const Series& counter, Span span) {
  constexpr std::int64_t slips_of_one_reset = 2;  // an odd reading, and one that agrees with it
  const GapCounts gaps = count_gaps(counter, span);
  const std::int64_t slips = gaps.of(Gap::Cause::reset) + gaps.of(Gap::Cause::implausible);
  return slips > slips_of_one_reset ? fmt::format("jumped in {} readings", slips) : "";
}

Outages outages_of(const Series& counter, Span span) {
  Outages outages;
  std::optional<Seconds> last_value;
  GapCounts since_value;
  for (const Row& row : counter.rows) {
    const auto* gap = std::get_if<Gap>(&row.reading);
    if (gap != nullptr) since_value.add(*gap);
    if (gap != nullptr && gap->cause != Gap::Cause::reset && gap->cause != Gap::Cause::missed_wrap)
      continue;
    const Seconds time = Span{last_value.value_or(row.at), row.at}.within(span).length();
    if (since_value.of(Gap::Cause::missed_wrap) > 0)
      outages.with_unseen_wraps += time;
    else if (gap != nullptr && since_value.of(Gap::Cause::failed) > 0)
      outages.before_resets += time;
    else if (gap != nullptr && since_value.of(Gap::Cause::implausible) > 0)
      outages.in_resets += counter.condensed ? counter.condensed->usual_distance : time;
    last_value = row.at;
    since_value = {};
  }
  return outages;
}

Joules false_energy_in_slips(const CheckedSource& counter, Span span) {
  constexpr std::size_t steps_around = 2;
  if (slipping_counter(counter.series, span).empty()) return {};
  std::vector<Point> points;
  std::set<std::size_t> suspects;  // the places of the points that end such a step
  for (const Row& row : counter.series.rows) {
    const auto* gap = std::get_if<Gap>(&row.reading);
    if (gap == nullptr)
      points.push_back({row.at, std::get<double>(row.reading)});
    else if (gap->cause == Gap::Cause::reset)
      for (std::size_t i = points.size() - std::min(points.size(), steps_around);
           i <= points.size() + steps_around; ++i)
        suspects.insert(i);
  }
  Joules energy{0};
  Seconds time{0};
  for (const std::size_t i : suspects) {
    if (i == 0 || i >= points.size()) continue;
    const Span step{points[i - 1].at, points[i].at};
    const Seconds inside = step.within(span).length();
    if (inside <= Seconds(0)) continue;
    energy += Joules{points[i].value - points[i - 1].value} * (inside / step.length());
    time += inside;
  }
  const SourceAccount& whole = counter.account;
  if (time >= about_all * whole.covered) return energy;
  const Watts elsewhere = (*whole.energy - energy) / (whole.covered - time);
  return {std::abs((energy - elsewhere * time).value)};
}

void cut_lost_time(const CheckedSource& counter, const Outages& outages, Span span) {
  SourceAccount& account = counter.account;
  const Seconds without_energy = stalled_time(counter, span) + outages.before_resets;
  const Seconds lost = without_energy + outages.with_unseen_wraps;
  if (lost <= (1 - about_all) * span.length() || without_energy >= account.covered) return;
  account.mean_power = *account.energy / (account.covered - without_energy);
  if (account.peak_power) account.peak_power = std::max(account.peak_power, account.mean_power);
  account.covered = std::max(account.covered - lost, Seconds(0));
  account.remarks.push_back(fmt::format("covers {:.2f} s of {:.2f} s: the counter lost the rest",
                                        account.covered.count(), span.length().count()));
}

}  // namespace parajoule::energy

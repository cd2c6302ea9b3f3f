#include "metering/energy/cross_check.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "metering/energy/check_power.h"
#include "metering/energy/checked_source.h"
#include "metering/energy/counter_losses.h"
#include "metering/energy/counting.h"
#include "metering/energy/curve.h"
#include "metering/energy/plausible.h"
#include "metering/energy/timing.h"

namespace parajoule::energy {
namespace {

using base::Joules;
using base::Seconds;
using base::Watts;

std::optional<Span> longest_standstill(const CheckedSource& source, Span span) {
  const auto all = standstills(source.series, span, source.shortest_stall());
  if (all.empty()) return {};
  return std::ranges::max(all, {}, [](const Standstill& one) { return one.span.length(); }).span;
}

/// The mean powers of a counter and of another source in a short time.
struct Slice {
  Watts shown, drawn;
};

/// Returns the first slice of `span` in which the counter has less than `share` of the other's
/// power.
std::optional<Slice> slice_below(const CheckedSource& counter, const CheckedSource& other,
                                 double share, Span span) {
  constexpr int most_slices = 32;
  constexpr double least_readings = 4;  // Between two readings, the curves are only guesses.
  if (!counter.description().update_period) return {};
  const Seconds shortest =
      std::max({counter.shortest_stall() / 2, other.shortest_stall() / 2,
                least_readings * std::max(counter.distance(), other.distance())});
  const int slices = int(std::min<double>(most_slices, span.length() / shortest));
  if (slices < 2) return {};
  const SourceCurve counter_curve(counter.series, counter.description());
  const SourceCurve other_curve(other.series, other.account.description);
  const Seconds length = span.length() / slices;
  for (int i = 0; i < slices; ++i) {
    const Span time{span.begin + i * length, span.begin + (i + 1) * length};
    const Slice slice{.shown = counter_curve.between(time) / length,
                      .drawn = other_curve.between(time) / length};
    if (slice.drawn >= least_awake_power && slice.shown < share * slice.drawn) return slice;
  }
  return {};
}

// A counter and the power of its device.

/// Returns why the power shows that the counter froze; empty if it does not.
std::string frozen_counter(const CheckedSource& counter, const CheckedSource& power, Span span) {
  const auto still = longest_standstill(counter, span);
  if (!still) return "";
  const SourceAccount meanwhile = account(power.series, *still);
  const auto peak = power.series.condensed ? power.series.condensed->peak : meanwhile.peak_power;
  if (!meanwhile.energy || !peak || *meanwhile.mean_power < least_awake_power) return "";
  if (meanwhile.energy->value < 10 * counter.description().resolution.value_or(0)) return "";
  // At both ends power may have been drawn that the counter tells a little later or earlier.
  if (*meanwhile.energy <= *peak * (2 * std::max(counter.update(), power.distance()))) return "";
  return fmt::format("did not change for {:.1f} s while {:.1f} W were drawn",
                     still->length().count(), meanwhile.mean_power->value);
}

/// A power may well be constant. It has frozen only if the counter agrees with it at other times,
/// and not during its standstill.
void reject_frozen_power(const CheckedSource& power, const CheckedSource& counter, Span span) {
  const auto differ = [](Joules first, Joules second) {
    return first > 2 * second || second > 2 * first;
  };
  const auto still = longest_standstill(power, span);
  if (!still) return;
  const SourceAccount shown = account(power.series, *still);
  const SourceAccount counted = account(counter.series, *still);
  if (!shown.energy || !counted.energy || counted.covered < about_all * shown.covered) return;
  const Joules shown_else = *power.account.energy - *shown.energy;
  const Joules counted_else = *counter.account.energy - *counted.energy;
  if (differ(*shown.energy, *counted.energy) && *counted.mean_power >= least_awake_power &&
      still->length() < about_all * span.length() && !differ(shown_else, counted_else))
    reject(
        power.account,
        fmt::format("the power stayed at {:.1f} W for {:.1f} s while the counter shows {:.1f} W",
                    shown.mean_power->value, still->length().count(), counted.mean_power->value));
}

/// Without a stated window, power is set back by half of the one that the counter shows.
void find_window(const Series& counter, const CheckedSource& power, Span span) {
  if (power.description().window || power.series.condensed) return;
  const auto window = found_window(power.series, counter);
  if (!window) return;
  Series known = power.series;
  known.description.window = window;
  power.account = account(known, span);
  check_power({.series = known, .account = power.account}, span);
  describe(power.account,
           fmt::format("averages over {:.3f} s, according to a comparison with the energy counter",
                       window->count()));
}

void check_against_power(const CheckedSource& counter, const CheckedSource& power, Span span) {
  std::string why = frozen_counter(counter, power, span);
  if (why.empty()) why = slipping_counter(counter.series, span);
  if (!why.empty()) {
    reject(counter.account, "the counter " + why);
    power.account.remarks.push_back("the energy counter " + why +
                                    ", so this power is integrated instead");
    return;
  }
  find_window(counter.series, power, span);
  const auto [less, more] = std::minmax(counter.account.covered, power.account.covered);
  if (less < about_all * more || power.account.energy <= Joules{0}) return;
  const double ratio = *counter.account.energy / *power.account.energy;
  describe(power.account, fmt::format("energy counter / integrated power = {:.3f}", ratio));
  const Joules shortfall = *power.account.energy - *counter.account.energy;
  if (shortfall > Joules{0} && slice_below(counter, power, crawling_share, span)) {
    // The counter may have crawled for a while, or the power may have frozen at a peak. A larger
    // difference shows in their energies, and is judged there (counting.h).
    if (shortfall <= power.account.uncertainty.whole() + counter.account.uncertainty.whole() &&
        ratio >= crawling_share)
      widen(counter.account, shortfall + power.account.uncertainty.resolution);
  } else if (shortfall > power.account.uncertainty.whole() ||
             Joules{0} - shortfall > counter.account.uncertainty.whole()) {
    reject_frozen_power(power, counter, span);
  }
}

// A counter and its parts, or another counter of its device.

/// A whole that crawls for some of the time may still have more energy than its part.
void check_against_witness(const CheckedSource& counter, const CheckedSource& witness, Span span) {
  // Two sound counters are read at the same moments, and have no window that lags.
  constexpr double share_of_exact_witness = 0.5;
  const Description& other = witness.description();
  const bool is_part = other.device != counter.description().device;
  const bool is_exact = other.quantity == Quantity::energy && other.update_period &&
                        witness.account.warnings().empty() && counter.account.warnings().empty();
  if (!is_part && !is_exact) return;
  // If two counters of a device differ throughout, either may have the wrong unit.
  if (!is_part && !slice_below(witness, counter, 1 / share_of_exact_witness, span)) return;
  const auto slice =
      slice_below(counter, witness, is_exact ? share_of_exact_witness : crawling_share, span);
  if (!slice) return;
  reject(counter.account,
         fmt::format("the counter at times shows {:.2f} W while {} {:.1f} W", slice->shown.value,
                     is_part ? fmt::format("its part {} draws", other.device)
                             : fmt::format("{} shows", other.brief_covers()),
                     slice->drawn.value));
}

// All checks of a counter.

/// The built-in graphics of a processor may be off, so its counter may rest.
void excuse_standstill(SourceAccount& part) {
  for (const std::string& remark : part.remarks)
    if (remark.starts_with("did not change")) part.descriptive_remarks.push_back(remark);
}

void check_counter(const CheckedSource& counter, std::span<const CheckedSource> sources,
                   Span span) {
  const Description& own = counter.description();
  const auto is_complete = [&](const CheckedSource& source) {
    return source.account.covered >= about_all * span.length();
  };
  const auto is_its_processor = [&](const CheckedSource& other) {
    return other.description().device == own.part_of && other.description().device_kind == "cpu";
  };
  if (own.device_kind == "cpu" && std::ranges::any_of(sources, is_its_processor))
    return excuse_standstill(counter.account);
  const auto power = std::ranges::find_if(sources, [&](const CheckedSource& other) {
    return other.description().quantity == Quantity::power && other.account.energy &&
           other.description().device == own.device;
  });
  if (counter.account.energy && power != sources.end()) check_against_power(counter, *power, span);
  if (!counter.account.energy) return;
  const Outages outages = outages_of(counter.series, span);
  // A reset can only lose energy, so that error does not cancel against the sensor's bias.
  counter.account.uncertainty.bias += *counter.account.mean_power * outages.in_resets;
  widen(counter.account, false_energy_in_slips(counter, span));
  if (power == sources.end() || !is_complete(*power) ||
      outages.before_resets + outages.with_unseen_wraps > Seconds(0))
    cut_lost_time(counter, outages, span);
  const auto is_witness = [&](const Description& other) {
    return other.device == own.device ? &other != &own
                                      : other.part_of == own.device && other.device_kind == "cpu";
  };
  for (const CheckedSource& other : sources)
    if (counter.account.energy && is_complete(counter) && other.account.energy &&
        is_witness(other.description()) && !is_whole(own.device_kind))
      check_against_witness(counter, other, span);
}

}  // namespace

void cross_check(std::span<const Series> series, std::span<SourceAccount> accounts, Span span) {
  std::vector<CheckedSource> sources;
  for (std::size_t i = 0; i < series.size(); ++i)
    if (series[i].description.label == Label::measured && energetic(series[i].description))
      sources.push_back({.series = series[i], .account = accounts[i]});
  for (const CheckedSource& source : sources)
    if (source.description().quantity == Quantity::power) check_power(source, span);
  for (const CheckedSource& source : sources)
    if (source.description().quantity == Quantity::energy) check_counter(source, sources, span);
}

}  // namespace parajoule::energy

#include "metering/energy/account.h"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "metering/energy/gpu_use.h"
#include "metering/energy/integrate.h"
#include "metering/energy/points.h"
#include "metering/energy/timing.h"

namespace parajoule::energy {
namespace {

using base::Joules;
using base::Seconds;
using base::Watts;

// Holds the energy counter of a device and its power against each other, where it has both.

constexpr Watts drawn{1};                      // less may be a device that is switched off
constexpr std::size_t slips_of_one_reset = 2;  // an odd reading, and the one that agrees with it
constexpr double about_equal = 0.98;

void describe(SourceAccount& account, const std::string& remark) {
  account.remarks.push_back(remark);
  account.descriptive_remarks.push_back(remark);
}

/// The longest stretch of a span in which a counter showed one value only.
std::optional<Span> standstill(const std::vector<Point>& points, Span span) {
  std::optional<Span> longest;
  const Point* first = nullptr;
  for (const Point& point : points) {
    if (point.at < span.begin || point.at > span.end) continue;
    if (!first || point.value != first->value) first = &point;
    const Span still{first->at, point.at};
    if (!longest || still.length() > longest->length()) longest = still;
  }
  return longest;
}

/// Between readings, on average.
Seconds distance_within(const std::vector<Point>& points, Span span) {
  const auto count = std::ranges::count_if(
      points, [&](const Point& point) { return point.at >= span.begin && point.at <= span.end; });
  return count > 1 ? span.length() / double(count - 1) : span.length();
}

/// Why a counter is not to be trusted, its power being known; empty if it is.
std::string frozen(const Series& counter, const Series& power, Span span) {
  const auto still = standstill(points_of(counter, Seconds(0)), span);
  const Seconds update = counter.description.update_period.value_or(Seconds(0));
  if (!still || still->length() < std::max(Seconds(1), 10 * update)) return "";
  const SourceAccount meanwhile = account(power, *still);
  const auto peak = power.condensed ? power.condensed->peak : meanwhile.peak_power;
  if (!meanwhile.energy || !peak || *meanwhile.mean_power < drawn) return "";
  if (meanwhile.energy->value < 10 * counter.description.resolution.value_or(0)) return "";
  // At both ends power may have been drawn that the counter tells a little later or earlier.
  const Seconds end =
      std::max(update, power.condensed ? power.condensed->usual_distance
                                       : distance_within(points_of(power, Seconds(0)), *still));
  if (*meanwhile.energy <= *peak * (2 * end)) return "";
  return fmt::format("did not change for {:.1f} s while {:.1f} W were drawn",
                     still->length().count(), meanwhile.mean_power->value);
}

std::string slipping(const Series& counter, Span span) {
  const GapCounts gaps = count_gaps(counter, span);
  const std::int64_t slips = gaps.of(Gap::Cause::reset) + gaps.of(Gap::Cause::implausible);
  if (std::size_t(slips) <= slips_of_one_reset) return "";
  return fmt::format("jumped in {} readings", slips);
}

void drop(SourceAccount& counter, SourceAccount& power, const std::string& why) {
  counter.energy = {};
  counter.mean_power = {};
  counter.peak_power = {};
  counter.uncertainty = {};
  counter.covered = Seconds(0);
  counter.remarks.push_back("the counter " + why + ", so its value is not used");
  power.remarks.push_back("the energy counter " + why + ", so this power is integrated instead");
}

/// Without a stated window, power is set back by half of the one that the counter shows.
void find_window(const Series& counter, const Series& power, SourceAccount& account, Span span) {
  if (power.description.window || power.condensed) return;
  const auto window = found_window(power, counter);
  if (!window) return;
  Series known = power;
  known.description.window = window;
  account = energy::account(known, span);
  describe(account,
           fmt::format("averages over {:.3f} s, according to a comparison with the energy counter",
                       window->count()));
}

void compare_with_power(SourceAccount& counter, SourceAccount& power) {
  const bool same_time = counter.covered > about_equal * power.covered &&
                         power.covered > about_equal * counter.covered;
  if (!same_time || !power.energy || *power.energy <= Joules{0}) return;
  const double ratio = *counter.energy / *power.energy;
  const std::string told = fmt::format("energy counter / integrated power = {:.3f}", ratio);
  describe(power, told);
  const double apart = std::abs((*counter.energy - *power.energy).value);
  if (apart > std::hypot(counter.uncertainty.whole().value, power.uncertainty.whole().value))
    counter.remarks.push_back(told + ": they differ by more than their uncertainties");
}

/// `accounts` are those of `series`, in their order. Says of each pair how far they agree. A
/// counter that stood still while power was drawn, or that slipped more than once, loses its
/// number, so that the power counts in its stead; the remarks of both say so.
void cross_check(std::span<const Series> series, std::span<SourceAccount> accounts, Span span) {
  for (std::size_t i = 0; i < series.size(); ++i) {
    const Description& counter = series[i].description;
    if (counter.quantity != Quantity::energy || !accounts[i].energy) continue;
    const auto power = std::ranges::find_if(series, [&](const Series& other) {
      const Description& power = other.description;
      return power.quantity == Quantity::power && power.device == counter.device &&
             power.label == counter.label && accounts[std::size_t(&other - &series[0])].energy;
    });
    if (power == series.end()) continue;
    SourceAccount& integrated = accounts[std::size_t(&*power - &series[0])];
    std::string why = frozen(series[i], *power, span);
    if (why.empty()) why = slipping(series[i], span);
    if (!why.empty()) {
      drop(accounts[i], integrated, why);
      continue;
    }
    find_window(series[i], *power, integrated, span);
    compare_with_power(accounts[i], integrated);
  }
}

// What the numbers of a node say against each other.

/// Two numbers can be held against each other if they speak for the same time.
bool same_time(const SourceAccount& a, const SourceAccount& b) {
  const auto [less, more] = std::minmax(a.covered, b.covered);
  return less >= 0.98 * more;
}

bool has_number(const SourceAccount& source) {
  return source.energy && source.covered > base::Seconds(0);
}

Watts power_of(const SourceAccount& source) { return *source.energy / source.covered; }

Watts unsure(const SourceAccount& source, bool without_bias) {
  const Uncertainty& uncertainty = source.uncertainty;
  return (without_bias ? uncertainty.resolution : uncertainty.whole()) / source.covered;
}

void compare_sources(SourceAccount& a, SourceAccount& b) {
  const bool alike = sensor_type(a.description) == sensor_type(b.description);
  const Watts first = power_of(a), second = power_of(b);
  const Watts apart = std::max(first, second) - std::min(first, second);
  if (apart <= unsure(a, alike) + unsure(b, alike)) return;
  const auto told = [](const SourceAccount& other, Watts own, Watts others) {
    return fmt::format("shows {:.1f} W, but {} shows {:.1f} W", own.value,
                       other.description.brief_covers(), others.value);
  };
  a.remarks.push_back(told(b, first, second));
  b.remarks.push_back(told(a, second, first));
}

void compare_sources_of_a_device(std::span<SourceAccount> sources) {
  for (std::size_t i = 0; i < sources.size(); ++i)
    for (std::size_t j = i + 1; j < sources.size(); ++j) {
      SourceAccount &a = sources[i], &b = sources[j];
      const bool one_device = a.description.device == b.description.device &&
                              a.description.label == b.description.label &&
                              a.description.quantity == b.description.quantity;
      if (one_device && has_number(a) && has_number(b) && same_time(a, b)) compare_sources(a, b);
    }
}

/// The first source of each device that has a measured number.
std::map<std::string, SourceAccount*> first_of_each(std::span<SourceAccount> sources) {
  std::map<std::string, SourceAccount*> first;
  for (SourceAccount& source : sources)
    if (has_number(source) && source.description.label == Label::measured)
      first.try_emplace(source.description.device, &source);
  return first;
}

void compare_parts_with_wholes(std::span<SourceAccount> sources) {
  const auto devices = first_of_each(sources);
  const auto counts = [&](const std::string& device) {
    return std::ranges::any_of(sources, [&](const SourceAccount& source) {
      return source.counts && source.description.device == device;
    });
  };
  for (const auto& [device, whole] : devices) {
    const bool added = counts(device);
    Total<Label::measured> parts;
    for (const auto& [name, part] : devices)
      if (part->description.part_of == device && part != whole && same_time(*part, *whole) &&
          !(added && counts(name)))  // a part that turned out to be beside it
        parts.add(*part->energy, part->uncertainty, sensor_type(part->description));
    const double unsure =
        std::hypot(whole->uncertainty.whole().value, parts.uncertainty().whole().value);
    if (parts.energy() > *whole->energy + Joules{unsure})
      whole->remarks.push_back(fmt::format(
          "its parts took more than the whole: {:.1f} J together, but the whole {:.1f} J",
          parts.energy().value, whole->energy->value));
  }
}

/// `package-1 dram` and `package-0 dram` are alike.
std::string without_numbers(std::string name) {
  std::erase_if(name, [](unsigned char letter) { return std::isdigit(letter) != 0; });
  return name;
}

void compare_memories(std::span<SourceAccount> sources) {
  const auto devices = first_of_each(sources);
  for (const auto& [device, source] : devices) {
    if (source->description.device_kind != "memory") continue;
    for (const auto& [other, less] : devices) {
      const bool alike = less->description.device_kind == "memory" &&
                         without_numbers(device) == without_numbers(other);
      const Watts high = power_of(*source), low = power_of(*less);
      if (!alike || high < 10 * low || high - low < Watts{50}) continue;
      source->remarks.push_back(
          fmt::format("{:.0f} W, but {} draws {:.0f} W: one of them may be wrong", high.value,
                      other, low.value));
      break;
    }
  }
}

/// More than any device of a kind draws. Processors go to 500 W (AMD EPYC 9005, Intel Xeon 6900P),
/// the memory of one to 24 modules of 20 W.
std::optional<Watts> most_of_kind(const std::string& kind) {
  if (kind == "cpu") return Watts{1000};
  if (kind == "memory") return Watts{500};
  return {};
}

void compare_with_limits(std::span<SourceAccount> sources) {
  constexpr double beyond_doubt = 2;
  // A node's own meter has one number for all of its processors.
  const auto of_several = [&](const Description& is) {
    return std::ranges::any_of(sources, [&](const SourceAccount& other) {
      return is.part_of == other.description.device && is_whole(other.description.device_kind);
    });
  };
  for (SourceAccount& source : sources) {
    const Description& is = source.description;
    if (!has_number(source) || is.label != Label::measured) continue;
    const Watts power = power_of(source);
    const auto most = of_several(is) ? std::nullopt : most_of_kind(is.device_kind);
    if (is.limit && power > Watts{beyond_doubt * *is.limit})
      source.remarks.push_back(
          fmt::format("{:.0f} W, but the device is limited to {:.0f} W: the counter may be wrong",
                      power.value, *is.limit));
    else if (most && power > *most)
      source.remarks.push_back(fmt::format(
          "{:.0f} W, but no device of its kind draws more than {:.0f} W: the counter may be wrong",
          power.value, most->value));
  }
}

/// Adds to the remarks of sources:
/// - a mean power of twice what the device is allowed to draw, or of more than any of its kind
/// does;
/// - two counters or two powers of one device that lie further apart than both are unsure (biases
///   left out where the sensors are of one type, for then they have the same);
/// - measured parts of a device whose sum exceeds it by more than both are unsure;
/// - memories alike in name of which one draws ten times as much as another, and 50 W more: on
///   some processors a memory reads 200 W that draws 6 W (PAPI, pull request 635).
void tell_contradictions(std::span<SourceAccount> sources) {
  compare_with_limits(sources);
  compare_sources_of_a_device(sources);
  compare_parts_with_wholes(sources);
  compare_memories(sources);
}

// Which sources count, and their totals.
/// A number that speaks for less of the time than this, relative to others, does not stand for
/// them.
constexpr double about_all = 0.98;

/// Whether a source speaks better for its device than another, which comes before it.
bool better(const SourceAccount& source, const SourceAccount& than) {
  if (source.covered < about_all * than.covered) return false;
  if (than.covered < about_all * source.covered) return true;
  return source.description.quantity == Quantity::energy &&
         than.description.quantity != Quantity::energy;
}

/// A whole is a total of its own; of a sensor it is not known what else holds what it sees.
bool is_added(std::string_view device_kind) {
  return !is_whole(device_kind) && device_kind != "sensor";
}

/// The devices of one label that have a number, each with its best source.
class Devices {
 public:
  Devices(std::vector<SourceAccount>& sources, Label label) {
    for (SourceAccount& source : sources) {
      const Description& description = source.description;
      if (is_whole(description.device_kind)) wholes_.insert(description.device);
      if (description.label != label || !source.energy) continue;
      if (!is_added(description.device_kind)) continue;
      SourceAccount*& best = best_[description.device];
      if (!best || better(source, *best)) best = &source;
    }
  }

  void choose() {
    for (auto& [device, source] : best_) {
      source->counts = stands(device);
      for (const auto& [other, whole] : best_)
        if (holds(other, device) && stands(other) && !tell_if_beside(*source, *whole))
          source->counts = false;
      if (!stands(device))
        source->remarks.push_back(
            "covers less time than its parts, so the parts are counted instead");
    }
    for (auto& [device, source] : best_)
      if (is_division(*source) && metered_otherwise(source->description.device_kind))
        source->counts = false;
  }

 private:
  std::optional<std::string> above(const std::string& device) const {
    const auto found = best_.find(device);
    return found == best_.end() ? std::nullopt : found->second->description.part_of;
  }

  /// Whether `device` is a part of `whole`, or a part of a part. A record may hold nonsense: the
  /// walk ends after as many steps as there are devices.
  bool holds(const std::string& whole, const std::string& device) const {
    std::optional<std::string> around = above(device);
    for (std::size_t step = 0; around && step < best_.size(); ++step) {
      if (*around == whole) return whole != device;
      around = above(*around);
    }
    return false;
  }

  /// Whether the number of `device` speaks for as much of the time as those of its parts, or is
  /// still more than theirs: what misses a moment remains the whole.
  bool stands(const std::string& device) const {
    const SourceAccount& own = *best_.at(device);
    base::Joules next{0};  // of the parts one step down
    base::Joules below{0};
    for (const auto& [part, source] : best_) {
      if (!holds(device, part) || own.covered >= about_all * source->covered) continue;
      if (source->description.part_of == device) next += *source->energy;
      below = std::max(below, *source->energy);
    }
    return std::max(next, below) <= *own.energy;
  }

  /// What the counter of the platform (RAPL's psys) sees differs from board to board: cards with a
  /// cable of their own may be outside. Such is a GPU if processors and GPUs took more than it.
  bool tell_if_beside(SourceAccount& part, const SourceAccount& platform) const {
    if (part.description.device_kind != "gpu" || platform.description.device_kind != "platform" ||
        part.description.part_of != platform.description.device)
      return false;
    base::Joules within{0};
    double unsure = platform.uncertainty.whole().value;
    for (const auto& [device, source] : best_) {
      const Description& is = source->description;
      if (is.part_of != platform.description.device) continue;
      if (is.device_kind != "gpu" && is.device_kind != "cpu") continue;
      within += *source->energy;
      unsure = std::hypot(unsure, source->uncertainty.whole().value);
    }
    if (within <= *platform.energy + base::Joules{unsure}) return false;
    part.remarks.push_back(
        fmt::format("not fed through {}, which shows less than its processors and GPUs took, so "
                    "the GPU is added",
                    platform.description.device));
    return true;
  }

  /// Whether a node's own meter gives this number, dividing what it measures.
  bool is_division(const SourceAccount& source) const {
    return source.description.part_of && wholes_.contains(*source.description.part_of);
  }

  /// A platform, as a superchip's module is one, holds devices of every kind.
  bool metered_otherwise(const std::string& kind) const {
    return std::ranges::any_of(best_, [&](const auto& entry) {
      const SourceAccount& source = *entry.second;
      const std::string& other = source.description.device_kind;
      return source.counts && (other == kind || other == "platform") && !is_division(source);
    });
  }

  std::map<std::string, SourceAccount*> best_;
  std::set<std::string> wholes_;
};

/// The places of the wholes that have a number, each by its best source.
std::vector<std::size_t> best_wholes(const std::vector<SourceAccount>& sources) {
  std::vector<std::size_t> places;
  for (std::size_t i = 0; i < sources.size(); ++i) {
    if (!sources[i].energy || !is_whole(sources[i].description.device_kind)) continue;
    const auto same = std::ranges::find(places, sources[i].description.device, [&](std::size_t j) {
      return sources[j].description.device;
    });
    if (same == places.end())
      places.push_back(i);
    else if (better(sources[i], sources[*same]))
      *same = i;
  }
  return places;
}

/// What a whole has over the measured parts.
Whole whole_of(const NodeAccount& node, std::size_t place) {
  const SourceAccount& meter = node.sources[place];
  Whole whole{.source = place};
  const bool parts_known =
      meter.description.device_kind != "module" && meter.description.label == Label::measured;
  if (!parts_known || !node.totals.measured) return whole;
  if (meter.covered <= Seconds(0) || meter.covered < about_all * node.span.length()) {
    whole.remarks.push_back("covers less time than the parts, so there is no remainder");
    return whole;
  }
  const Total<Label::measured>& parts = *node.totals.measured;
  whole.remainder = *meter.energy * (node.span.length() / meter.covered) - parts.energy();
  const Uncertainty of_parts = parts.uncertainty();
  whole.uncertainty = {{std::hypot(meter.uncertainty.resolution.value, of_parts.resolution.value)},
                       {std::hypot(meter.uncertainty.bias.value, of_parts.bias.value)}};
  if (*whole.remainder + whole.uncertainty.whole() < base::Joules{0})
    whole.remarks.push_back(
        "the parts exceed the whole by more than their uncertainties: one of them is wrong");
  for (const SourceAccount& part : node.sources)
    if (part.counts && part.description.label == Label::measured &&
        part.covered < about_all * node.span.length())
      whole.remarks.push_back(
          fmt::format("{} covers less time, so part of its energy is in the remainder",
                      part.description.device));
  return whole;
}

/// Whether a meter has a number for what holds this modelled part: then it stands beside that, and
/// in no total.
bool within_measured(const std::vector<SourceAccount>& sources, const SourceAccount& part) {
  const Description& is = part.description;
  return is.label == Label::modelled && is.part_of &&
         std::ranges::any_of(sources, [&](const SourceAccount& source) {
           return source.energy && source.description.label == Label::measured &&
                  source.description.device == *is.part_of;
         });
}

/// A sensor slower than it is said to be. Its readings are where that is from.
void tell_period(const Integral& integral, SourceAccount& account) {
  const auto stated = account.description.update_period;
  if (!stated || !integral.found_period || *integral.found_period <= 1.5 * *stated) return;
  describe(account,
           fmt::format("updated every {:.3f} s according to its readings, not every {:.3f} s",
                       integral.found_period->count(), stated->count()));
}

}  // namespace

std::vector<std::string> SourceAccount::warnings() const {
  std::vector<std::string> doubts = remarks;
  for (const std::string& remark : descriptive_remarks) std::erase(doubts, remark);
  return doubts;
}

std::vector<Span> joined(std::vector<Span> spans) {
  std::erase_if(spans, [](const Span& span) { return span.length() <= Seconds(0); });
  std::ranges::sort(spans, {}, &Span::begin);
  std::vector<Span> all;
  for (const Span& span : spans) {
    if (!all.empty() && span.begin <= all.back().end)
      all.back().end = std::max(all.back().end, span.end);
    else
      all.push_back(span);
  }
  return all;
}

std::span<const Row> rows_near(std::span<const Row> rows, Span span) {
  constexpr Seconds around{10};  // readings this far away still make the ends sharper
  auto first = std::ranges::lower_bound(rows, span.begin - around, {}, &Row::at);
  auto last = std::ranges::upper_bound(rows, span.end + around, {}, &Row::at);
  if (first != rows.begin()) --first;
  if (first != rows.begin() && first[-1].at == first->at) --first;  // A mean begins there.
  if (last != rows.end()) ++last;
  return {first, last};
}

const Condensed* Series::condensed_over(Span span) const {
  const bool fits = condensed && !rows.empty() && 2 * span.length() >= rows.back().at - rows[0].at;
  return fits ? &*condensed : nullptr;
}

bool is_whole(std::string_view device_kind) {
  return device_kind == "node" || device_kind == "outlet" || device_kind == "module";
}

SourceAccount account(const Series& series, Span span) { return account(series, {&span, 1}); }

SourceAccount account(const Series& series, std::span<const Span> spans) {
  Seconds length{0};
  for (const Span& span : spans) {
    base::ensure(span.begin < span.end, "a span has a length");
    length += span.length();
  }
  SourceAccount account{.description = series.description};
  if (!energetic(series.description)) return account;
  Integral integral = integrate(series, spans);
  account.energy = integral.energy;
  account.covered = integral.covered;
  account.remarks = std::move(integral.remarks);
  account.peak_power = integral.peak;
  if (!integral.energy) return account;
  account.mean_power = *integral.energy / integral.covered;
  account.uncertainty = {integral.resolution, *integral.energy * bias_of(series.description)};
  tell_period(integral, account);
  const double missing = (length - integral.covered).count();
  if (integral.covered >=
      about_all * length)  // a moment before the first reading, or after the last
    account.uncertainty.resolution = {
        std::hypot(integral.resolution.value, account.mean_power->value * missing)};
  else
    account.remarks.push_back(
        fmt::format("covers {:.2f} s of {:.2f} s", integral.covered.count(), length.count()));
  return account;
}

NodeAccount total(std::vector<SourceAccount> sources, Span span) {
  for (SourceAccount& source : sources) source.counts = false;
  for (Label label : {Label::measured, Label::modelled, Label::simulated})
    Devices(sources, label).choose();
  for (SourceAccount& source : sources)
    if (within_measured(sources, source)) source.counts = false;
  NodeAccount node = added_up(std::move(sources), span);
  mark_silent_gpus(node);
  tell_contradictions(node.sources);
  return node;
}

NodeAccount added_up(std::vector<SourceAccount> sources, Span span) {
  NodeAccount node{.span = span, .sources = std::move(sources), .totals = {}};
  for (const SourceAccount& source : node.sources) {
    const Description& is = source.description;
    if (!source.counts || !source.energy) continue;
    node.totals.add(is.label, *source.energy, source.uncertainty, sensor_type(is));
    if (source.covered < about_all * span.length())
      node.totals.mark_partial(is.label, {is.device, source.covered, span.length()});
  }
  for (std::size_t place : best_wholes(node.sources)) node.wholes.push_back(whole_of(node, place));
  return node;
}

NodeAccount account(std::span<const Series> series, Span span) {
  std::vector<SourceAccount> sources;
  for (const Series& one : series) sources.push_back(account(one, span));
  cross_check(series, sources, span);
  return total(std::move(sources), span);
}

}  // namespace parajoule::energy

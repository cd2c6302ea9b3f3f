#include "metering/energy/account.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "metering/energy/contradictions.h"
#include "metering/energy/cross_check.h"
#include "metering/energy/integrate.h"

namespace parajoule::energy {

using base::Seconds;

namespace {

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

/// GPUs that never answered: the totals lack them as they lack a part of those that stopped.
void mark_silent_gpus(NodeAccount& node) {
  std::map<std::string, bool> answered;
  for (const SourceAccount& source : node.sources) {
    const Description& is = source.description;
    if (is.device_kind != "gpu" || is.label != Label::measured || !energetic(is)) continue;
    const auto numbered = [&](const SourceAccount& other) {
      return other.energy &&
             (other.description.device == is.device || other.description.device == is.part_of);
    };
    answered[is.device] = std::ranges::any_of(node.sources, numbered);
  }
  for (const auto& [device, known] : answered)
    if (!known && node.totals.measured)
      node.totals.mark_partial(Label::measured, fmt::format("{}: 0.00 s of {:.2f} s", device,
                                                            node.span.length().count()));
}

/// A sensor slower than it is said to be. Its readings are where that is from.
void tell_period(const Integral& integral, SourceAccount& account) {
  const auto stated = account.description.update_period;
  if (!stated || !integral.found_period || *integral.found_period <= 1.5 * *stated) return;
  account.remarks.push_back(
      fmt::format("updated every {:.3f} s according to its readings, not every {:.3f} s",
                  integral.found_period->count(), stated->count()));
}

}  // namespace

bool is_whole(std::string_view device_kind) {
  return device_kind == "node" || device_kind == "outlet" || device_kind == "module";
}

std::vector<Series> by_source(std::span<const Description> descriptions,
                              std::span<const Row> rows) {
  std::vector<Series> series;
  for (const Description& description : descriptions) series.push_back({description, {}});
  for (const Row& row : rows) {
    base::ensure(row.source < series.size(), "a row's source is in the list");
    series[row.source].rows.push_back(row);
  }
  for (Series& one : series) std::ranges::stable_sort(one.rows, {}, &Row::at);
  return series;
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
      node.totals.mark_partial(
          is.label, fmt::format("{}: {:.2f} s of {:.2f} s", is.device, source.covered.count(),
                                span.length().count()));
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

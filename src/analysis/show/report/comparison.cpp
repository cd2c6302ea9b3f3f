#include "analysis/show/report/comparison.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <tuple>

#include <fmt/format.h>

#include "analysis/show/report/derived.h"
#include "analysis/show/report/words.h"
#include "analysis/statistics/difference.h"
#include "base/error.h"
#include "base/nearest.h"
#include "base/parse.h"
#include "base/text.h"

namespace parajoule::report {
namespace {

std::optional<Derived> error_of(const Point& point) {
  if (!point.error || point.error->mean <= 0) return {};
  return Derived{point.error->mean, point.error->half_unit, {}, point.error->deviation};
}

/// An energy that lacks a device for a part of the time would pass for a saving.
std::optional<Derived> joules_per(const Point& point, double count) {
  if (!point.partial.empty()) return {};
  return derived(point, {.factor = 3.6e6 / count, .energy = 1, .hours = 0});
}

using Number = std::optional<Derived> (*)(const Point&);
const std::map<std::string_view, Number>& numbers() {
  static const std::map<std::string_view, Number> all = {
      {"energy_joules", [](const Point& p) { return joules_per(p, 1); }},
      {"wall_seconds",
       [](const Point& p) {
         auto wall = wall_minutes(p);
         if (wall) *wall = {60 * wall->value, 60 * wall->half_unit, {}, wall->deviation};
         if (wall && wall->deviation) *wall->deviation *= 60;
         return wall;
       }},
      {"device_hours", device_hours},
      {"joules_per_sample",
       [](const Point& p) {
         return p.samples ? joules_per(p, *p.samples) : std::optional<Derived>();
       }},
      {"error", error_of}};
  return all;
}

/// A run with servers is paired with one that has as many training ranks, or as many ranks in all.
enum class Paired { by_training_ranks, by_all_ranks };

auto compared_configuration(const Point& point, Paired paired) {
  const bool all = paired == Paired::by_all_ranks && point.global_batch;
  return std::tuple(point.devices + (all ? point.servers : 0),
                    all ? 0 : point.local_batch.value_or(0), point.global_batch, point.data_set,
                    point.epochs, point.label, point.variant, point.target.error,
                    point.target.loss);
}

/// What one configuration gave on the first and on the second side.
using Sides = std::array<std::vector<const Point*>, 2>;

struct Pair {
  Sample first;
  Sample second;
  int repeats;  ///< the fewer
};

Pair pair_of(const Point& a, const Point& b, Number number) {
  const Derived one = *number(a), other = *number(b);
  return {{one.value, one.deviation, a.repeats},
          {other.value, other.deviation, b.repeats},
          std::min(a.repeats, b.repeats)};
}

/// Whether both sides call it by one name each, which may be another.
bool one_name(const Sides& sides, std::string Point::* name) {
  return std::ranges::all_of(sides, [&](const auto& side) {
    return std::ranges::all_of(side, [&](const Point* p) { return p->*name == side[0]->*name; });
  });
}

/// Each number counts once: beside that of the same series and hardware, where there are several.
void add_pairs(const Sides& sides, Number number, std::vector<Pair>& pairs) {
  const bool one_series = one_name(sides, &Point::series);
  const bool one_hardware = one_name(sides, &Point::hardware);
  std::map<std::pair<std::string, std::string>, std::array<const Point*, 2>> alike;
  for (std::size_t side = 0; side < sides.size(); ++side)
    for (const Point* point : sides[side]) {
      const Point*& most =
          alike[{one_series ? "" : point->series, one_hardware ? "" : point->hardware}][side];
      if (!most || point->repeats > most->repeats) most = point;
    }
  for (const auto& [names, points] : alike) {
    const auto [a, b] = points;
    const bool energy = number != numbers().at("wall_seconds") &&
                        number != numbers().at("device_hours") && number != numbers().at("error");
    if (a && b && !(energy && of_different_parts(*a, *b))) pairs.push_back(pair_of(*a, *b, number));
  }
}

std::vector<Pair> pairs_of(const std::vector<Point>& first, const std::vector<Point>& second,
                           Number number, Paired paired) {
  std::map<decltype(compared_configuration(first[0], paired)), Sides> all;
  for (const Point& point : first)
    if (number(point)) all[compared_configuration(point, paired)][0].push_back(&point);
  for (const Point& point : second)
    if (number(point)) all[compared_configuration(point, paired)][1].push_back(&point);
  std::vector<Pair> pairs;
  for (const auto& [configuration, sides] : all) add_pairs(sides, number, pairs);
  return pairs;
}

Comparison of_pairs(const std::vector<Pair>& pairs, std::string_view quantity) {
  Comparison result{.quantity = std::string(quantity), .configurations = int(pairs.size())};
  if (pairs.empty()) return result;
  result.repeats = std::ranges::min(pairs, {}, &Pair::repeats).repeats;
  if (pairs.size() == 1) {
    const Pair& pair = pairs.front();
    const double percent = 100 / pair.first.mean;
    result.change_percent = percent * (pair.second.mean - pair.first.mean);
    if (const auto found = statistics::difference(pair.first, pair.second)) {
      result.half_width = percent * found->half_width;
      result.low = *result.change_percent - *result.half_width;
      result.high = *result.change_percent + *result.half_width;
    }
    return result;
  }
  std::vector<double> ratios;
  for (const Pair& pair : pairs) ratios.push_back(std::log(pair.second.mean / pair.first.mean));
  const auto sample = sample_of(ratios);
  result.change_percent = 100 * std::expm1(sample->mean);
  if (const auto half = half_width(*sample)) {
    result.half_width = 100 * std::exp(sample->mean) * std::sinh(*half);
    result.low = 100 * std::expm1(sample->mean - *half);
    result.high = 100 * std::expm1(sample->mean + *half);
  }
  return result;
}

/// What errors in percent differ by: 8.5 % is half a point more than 8 %, and 6.25 % more.
void add_points(const std::vector<Pair>& pairs, Comparison& result) {
  if (pairs.empty()) return;
  std::vector<double> differences;
  for (const Pair& pair : pairs) differences.push_back(pair.second.mean - pair.first.mean);
  const Sample sample = *sample_of(differences);
  result.change_points = sample.mean;
  if (pairs.size() > 1)
    result.half_width_points = half_width(sample);
  else if (const auto found = statistics::difference(pairs[0].first, pairs[0].second))
    result.half_width_points = found->half_width;
}

bool is_percentage(const Point& point) { return !point.error || point.error_name.ends_with("%"); }

[[noreturn]] void refuse(std::string_view text, const std::string& why) {
  throw base::Error(
      base::Fault::usage,
      fmt::format("--fail-if '{}': {}; write it like \"energy_joules>+3%\"", text, why));
}

}  // namespace

const std::vector<std::string_view>& compared_quantities() {
  static const std::vector<std::string_view> names = {"energy_joules", "wall_seconds",
                                                      "device_hours", "joules_per_sample", "error"};
  return names;
}

Limit limit_of(std::string_view text) {
  const std::size_t at = text.find_last_of("<>");
  if (at == std::string_view::npos) refuse(text, "it has no > or <");
  const std::string_view name = base::trimmed(text.substr(0, at));
  std::vector<std::string_view> known = compared_quantities();
  known.push_back(equal_work);
  if (!name.starts_with(score_prefix) && std::ranges::find(known, name) == known.end())
    refuse(text, fmt::format("no quantity '{0}'{1}; a program's score is '{2}{0}'", name,
                             base::hint(name, known), score_prefix));
  std::string_view number = base::trimmed(text.substr(at + 1));
  if (number.starts_with('=')) refuse(text, "a limit has > or <, without =");
  if (number.starts_with('+')) number.remove_prefix(1);
  const auto percent = base::take_number<double>(number);
  if (!percent || base::trimmed(number) != "%" || !(*percent > -100) || !std::isfinite(*percent))
    refuse(text, "the limit must be a percentage above -100 %");
  return {std::string(name), text[at] == '>', *percent};
}

Comparison compared(const std::vector<Point>& first, const std::vector<Point>& second,
                    std::string_view quantity) {
  const Number number = numbers().at(quantity);
  std::vector<Pair> pairs = pairs_of(first, second, number, Paired::by_training_ranks);
  if (std::ranges::any_of(first, &Point::servers) || std::ranges::any_of(second, &Point::servers))
    if (auto more = pairs_of(first, second, number, Paired::by_all_ranks);
        more.size() > pairs.size())
      pairs = std::move(more);
  Comparison result = of_pairs(pairs, quantity);
  if (quantity == "error" && std::ranges::all_of(first, is_percentage) &&
      std::ranges::all_of(second, is_percentage))
    add_points(pairs, result);
  return result;
}

Comparison compared(const Point& first, const Point& second, std::string_view quantity) {
  const Number number = numbers().at(quantity);
  if (!number(first) || !number(second)) return {.quantity = std::string(quantity)};
  const std::vector<Pair> pairs = {pair_of(first, second, number)};
  Comparison result = of_pairs(pairs, quantity);
  if (quantity == "error" && is_percentage(first) && is_percentage(second))
    add_points(pairs, result);
  return result;
}

std::string change_text(const Comparison& comparison) {
  const auto text = [](double change, const std::optional<double>& half_width) {
    if (!half_width) return fmt::format("{:+.2f}", change);
    // An interval is never shown as zero.
    return fmt::format("{0:+.{2}f} ± {1:.{2}f}", change, std::max(*half_width, 0.01),
                       *half_width > 0 ? terminal::decimals(*half_width, 2, 2) : 2);
  };
  if (!comparison.change_percent) return "-";
  if (comparison.quantity == equal_work && comparison.half_width) {
    // This interval is one of a logarithm, so its ends are not equally far away.
    const int decimals =
        *comparison.half_width > 0 ? terminal::decimals(*comparison.half_width, 2, 2) : 2;
    return fmt::format("{0:+.{3}f} % ({1:+.{3}f} to {2:+.{3}f})", *comparison.change_percent,
                       comparison.low, comparison.high, decimals);
  }
  const std::string relative = text(*comparison.change_percent, comparison.half_width) + " %";
  if (!comparison.change_points) return relative;
  return fmt::format("{} points ({})",
                     text(*comparison.change_points, comparison.half_width_points), relative);
}

std::string amount_text(const Comparison& comparison) {
  const double change = std::fabs(comparison.change_percent.value_or(0));
  return comparison.half_width ? percent_text(change, *comparison.half_width)
                               : percent_text(change);
}

std::string change_text(const Comparison& comparison, std::string_view what) {
  if (comparison.half_width && comparison.low <= -100 && !is_beyond_chance(comparison))
    return fmt::format("took {} {} {}, but the runs scatter widely",
                       percent_text(std::fabs(comparison.change_percent.value_or(0))),
                       comparison.change_percent.value_or(0) < 0 ? "less" : "more", what);
  if (comparison.half_width && !is_beyond_chance(comparison))
    return fmt::format("takes {} {}", either_way_text(comparison.low, comparison.high), what);
  return fmt::format("{} {} {} {}", comparison.half_width ? "takes" : "took",
                     amount_text(comparison),
                     comparison.change_percent.value_or(0) < 0 ? "less" : "more", what);
}

bool is_beyond_chance(const Comparison& comparison) {
  return comparison.half_width && (comparison.low > 0 || comparison.high < 0);
}

Judgement judged(const Comparison& comparison) {
  if (!comparison.change_percent || !comparison.half_width) return Judgement::unknown;
  return comparison.low > 0 ? Judgement::worse : Judgement::within;
}

Judgement judged(const Comparison& comparison, const Limit& limit) {
  if (!comparison.change_percent || !comparison.half_width) return Judgement::unknown;
  const auto [low, high] = std::pair(comparison.low, comparison.high);
  if (limit.above ? low > limit.percent : high < limit.percent) return Judgement::worse;
  if (limit.above ? high <= limit.percent : low >= limit.percent) return Judgement::within;
  return Judgement::unknown;
}

}  // namespace parajoule::report

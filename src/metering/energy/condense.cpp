#include "metering/energy/condense.h"

#include <algorithm>
#include <cmath>
#include <iterator>

#include "metering/energy/gpu_use.h"
#include "metering/energy/integrate.h"

namespace parajoule::energy {

namespace {

using base::Seconds;

// These three take the points of a window after the last point before it, which is already kept.

void condense_counter(std::span<const Point> points, std::vector<Point>& kept) {
  std::size_t from = 0, to = 0;
  Seconds longest{1};
  for (std::size_t first = 0, i = 1; i < points.size(); ++i) {
    if (points[i].value != points[first].value) first = i;
    if (points[i].at - points[first].at < longest) continue;
    longest = points[i].at - points[first].at;
    from = first;
    to = i;
  }
  for (const std::size_t i : {from, to})
    if (i > 0 && i + 1 < points.size()) kept.push_back(points[i]);
  if (points.size() > 1) kept.push_back(points.back());
}

void condense_power(std::span<const Point> points, std::vector<Point>& kept) {
  const Seconds begin = points.front().at, end = points.back().at;
  if (points.size() <= 4) {
    kept.insert(kept.end(), points.begin() + 1, points.end());
    return;
  }
  double joules = 0;
  for (std::size_t i = 1; i < points.size(); ++i)
    joules +=
        (points[i - 1].value + points[i].value) / 2 * (points[i].at - points[i - 1].at).count();
  if (end > begin)
    for (const Seconds at : {begin, end}) kept.push_back({at, joules / (end - begin).count()});
  kept.push_back(points.back());
}

/// A reading stands for the time since the one before it.
void condense_gauge(const Description& source, std::span<const Point> points,
                    std::vector<Point>& kept) {
  constexpr std::size_t most_states = 8;
  struct State {
    double key, value, seconds;
  };
  const bool is_busy_share = source.unit == busy_unit;
  const bool is_discrete =
      source.unit == clock_reasons_unit || source.unit.ends_with(processes_unit);
  const bool keeps_peak =
      source.quantity == Quantity::memory || source.quantity == Quantity::temperature;
  std::vector<State> states;
  for (std::size_t i = 1; i < points.size(); ++i) {
    const double value = points[i].value, seconds = (points[i].at - points[i - 1].at).count();
    const double key = is_discrete ? value : double(is_busy_share && value > least_busy_share);
    auto state = std::ranges::find(states, key, &State::key);
    if (state == states.end())
      state = states.size() < most_states ? states.insert(state, {key, value, 0}) : state - 1;
    state->seconds += seconds;
    if (keeps_peak)
      state->value = std::max(state->value, value);
    else if (!is_discrete && seconds > 0)
      state->value += (value - state->value) * seconds / state->seconds;
  }
  for (Seconds at = points.front().at; const State& state : states) {
    at = std::min(at + Seconds(state.seconds), points.back().at);
    kept.push_back({&state == &states.back() ? points.back().at : at, state.value});
  }
}

std::vector<Point> condensed_points(const Description& source, std::span<const Point> points,
                                    const WindowEnd& window_end, Seconds longest_bridge) {
  const bool is_power = source.quantity == Quantity::power;
  const auto follows_hole = [&](std::size_t i) {
    return i == points.size() ||
           (points[i].at - points[i - 1].at > longest_bridge && !is_mean(points, i));
  };
  // The last power before a hole stays as it is, or the hole might look like a mean.
  const auto stands_alone = [&](std::size_t i) {
    return is_power && (follows_hole(i) || follows_hole(i + 1));
  };
  std::vector<Point> kept(points.begin(), points.begin() + (points.empty() ? 0 : 1));
  for (std::size_t begin = 1, end = 2; begin < points.size(); begin = end++) {
    const Seconds until = window_end(points[begin].at);
    if (!stands_alone(begin))
      while (end < points.size() && points[end].at <= until && !stands_alone(end)) ++end;
    const auto window = points.subspan(begin - 1, end - begin + 1);
    if (is_power)
      condense_power(window, kept);
    else if (source.quantity == Quantity::energy)
      condense_counter(window, kept);
    else
      condense_gauge(source, window, kept);
  }
  return kept;
}

/// A counter gets the most windows, so that hourly prices fit a run of a month.
WindowEnd growing_windows(Quantity quantity, Span run) {
  const bool is_gauge = quantity != Quantity::energy && quantity != Quantity::power;
  const double least_windows = is_gauge ? 32 : quantity == Quantity::power ? 128 : 512;
  const double per_doubling = is_gauge ? 2 : 16;
  const auto power_of_two = [](Seconds time) {
    return std::ldexp(1.0, std::ilogb(std::max(1.0, time.count())));
  };
  const double longest = power_of_two(run.length()) / least_windows;
  return [=](Seconds at) {
    const Seconds length(std::min(longest, power_of_two(at - run.begin) / per_doubling));
    return run.begin + length * std::ceil((at - run.begin) / length);
  };
}

void keep_statistics(const Series& fresh, Condensed& statistics) {
  for (const Row& row : fresh.rows)
    if (const auto* gap = std::get_if<Gap>(&row.reading)) statistics.gaps.add(*gap);
  const Span span{fresh.rows.front().at, fresh.rows.back().at};
  if (!energetic(fresh.description) || span.length() <= Seconds(0)) return;
  const Integral integral = integrate(fresh, {&span, 1});
  if (!integral.energy) return;
  statistics.peak = std::max(statistics.peak, integral.peak.value_or(base::Watts{}));
  if (fresh.description.quantity == Quantity::power)
    statistics.scatter = {std::hypot(statistics.scatter.value, integral.resolution.value)};
  if (statistics.usual_distance <= Seconds(0))
    statistics.usual_distance = usual_distance(points_of(fresh, Seconds(0)));
}

}  // namespace

std::vector<Row> condensed_rows(const Description& source, std::span<const Row> rows,
                                const WindowEnd& window_end, Seconds longest_bridge) {
  std::vector<Point> points;
  points.reserve(rows.size());
  std::vector<Row> gaps, kept;
  std::array<std::optional<Seconds>, GapCounts::causes> told_until;
  for (const Row& row : rows) {
    const auto* gap = std::get_if<Gap>(&row.reading);
    if (!gap) {
      points.push_back({row.at, std::get<double>(row.reading)});
    } else if (auto& until = told_until.at(std::size_t(gap->cause) - 1); until < row.at) {
      until = window_end(row.at);
      gaps.push_back(row);
    }
  }
  points = condensed_points(source, points, window_end, longest_bridge);
  kept.reserve(points.size() + gaps.size());
  auto gap = gaps.begin();
  for (const Point& point : points) {
    for (; gap != gaps.end() && gap->at < point.at; ++gap) kept.push_back(*gap);
    kept.push_back({rows.front().source, point.at, point.value});
  }
  kept.insert(kept.end(), gap, gaps.end());
  return kept;
}

const Row* last_value(std::span<const Row> rows) {
  const auto last = std::find_if(rows.rbegin(), rows.rend(), [](const Row& row) {
    return std::holds_alternative<double>(row.reading);
  });
  return last == rows.rend() ? nullptr : &*last;
}

void append_condensed(Series& series, std::span<const Row> later) {
  if (later.empty()) return;
  Condensed& statistics = series.condensed ? *series.condensed : series.condensed.emplace();
  Series fresh{series.description, {}};
  if (const Row* last = last_value(series.rows)) fresh.rows.push_back(*last);
  fresh.rows.insert(fresh.rows.end(), later.begin(), later.end());
  keep_statistics(fresh, statistics);
  std::vector<Row>& rows = series.rows;
  rows.insert(rows.end(), later.begin(), later.end());
  rows = condensed_rows(
      series.description, rows,
      growing_windows(series.description.quantity, {rows.front().at, rows.back().at}),
      longest_bridge(statistics.usual_distance));
}

}  // namespace parajoule::energy

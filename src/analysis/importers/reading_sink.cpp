#include "analysis/importers/reading_sink.h"

#include <algorithm>
#include <cmath>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "metering/energy/condense.h"
#include "metering/energy/pieces.h"
#include "metering/energy/plausible.h"
#include "metering/store/file_name.h"
#include "metering/store/thinning.h"

namespace parajoule::importers {
namespace {

using base::Seconds;

/// The first readings of each source always stay. They show how often it was read, which decides
/// what is a gap, and they identify the log when it has grown.
constexpr std::size_t first_exact_rows = 1000;
/// A thinned power has three rows for each window, so shorter windows would save little.
constexpr double fewest_readings_in_window = 16;

bool has_value(const energy::Row& row) { return std::holds_alternative<double>(row.reading); }

/// Returns the place of the last value up to `moment`, or 0.
std::size_t last_value_until(std::span<const energy::Row> rows, Seconds moment) {
  const auto end = std::ranges::upper_bound(rows, moment, {}, &energy::Row::at);
  const energy::Row* last = energy::last_value({rows.begin(), end});
  return last ? std::size_t(last - rows.data()) : 0;
}

/// Returns the usual distance between values, or between gaps if a sensor gives nothing else.
Seconds usual_distance_of(std::span<const energy::Row> rows) {
  const bool has_values = std::ranges::any_of(rows.subspan(1), has_value);
  std::vector<energy::Point> points;
  points.reserve(rows.size());
  for (const energy::Row& row : rows)
    if (has_value(row) || !has_values) points.push_back({row.at, 0});
  return points.size() < 2 ? Seconds(0) : energy::usual_distance(points);
}

/// Windows are powers of two, so that each longer one is made of whole shorter ones.
Seconds window_for(Seconds usual_distance) {
  constexpr double shortest = 0.125;
  const double least = std::max(shortest, fewest_readings_in_window * usual_distance.count());
  return Seconds(std::exp2(std::ceil(std::log2(least))));
}

}  // namespace

std::vector<energy::Row>& ReadingSink::rows_of(int source) {
  if (++row_count_ > std::max(content_.most_readings, thinned_count_ + thinned_count_ / 2))
    make_room();
  if (std::size_t(source) >= sources_.size()) sources_.resize(std::size_t(source) + 1);
  return sources_[std::size_t(source)].rows;
}

void ReadingSink::add_value(int source, Seconds at, double value) {
  std::vector<energy::Row>& rows = rows_of(source);
  // A log of many sources writes to more places in turn than a processor prefetches by itself.
  constexpr std::size_t rows_ahead = 4;
  if (rows.size() + rows_ahead < rows.capacity())
    __builtin_prefetch(rows.data() + rows.size() + rows_ahead, 1);
  rows.emplace_back(std::size_t(source), at, value);
}

void ReadingSink::add_gap(int source, Seconds at, std::string_view why) {
  std::vector<energy::Row>& rows = rows_of(source);
  rows.insert(std::ranges::upper_bound(rows, at, {}, &energy::Row::at),
              {std::size_t(source), at, energy::parse_gap(why)});
}

std::vector<energy::Span> ReadingSink::exact_spans() const {
  std::vector<energy::Span> spans;
  if (run_.started_utc.empty()) return spans;
  const Seconds start(store::seconds_of_utc(run_.started_utc));
  for (const energy::Span& span : content_.exact_spans)
    spans.push_back({span.begin - start, span.end - start});
  return spans;
}

/// Thins the rows of a source that come after its last value up to `from`.
void ReadingSink::thin(std::size_t source, Seconds from, Seconds longest_bridge) {
  SourceRows& own = sources_[source];
  const auto window_end = [&, spans = exact_spans()](Seconds at) {
    Seconds end = own.window * std::ceil(at / own.window);
    for (const energy::Span& span : spans)
      if (at <= span.end) end = std::min(end, std::max(at, span.begin));
    return end;
  };
  const std::size_t first = last_value_until(own.rows, from);
  std::vector<energy::Row> kept = energy::condensed_rows(
      run_.sources.at(source), std::span(own.rows).subspan(first), window_end, longest_bridge);
  row_count_ = row_count_ + first + kept.size() - own.rows.size();
  own.rows.erase(own.rows.begin() + std::ptrdiff_t(first), own.rows.end());
  std::ranges::move(kept, std::back_inserter(own.rows));
  // Sources may follow each other in a log, and each would keep the room of its busiest time.
  if (own.rows.capacity() > 2 * content_.most_readings / sources_.size()) own.rows.shrink_to_fit();
}

void ReadingSink::screen_new_rows(std::size_t source) {
  if (run_.sources.at(source).quantity != store::Quantity::power) return;
  SourceRows& own = sources_[source];
  const std::span<energy::Row> rows(
      std::ranges::upper_bound(own.rows, own.thinned_until.value_or(Seconds::min()), {},
                               &energy::Row::at),
      own.rows.end());
  const auto values = std::ranges::count_if(rows, has_value);
  energy::screen(run_.sources.at(source), rows);
  own.false_powers += std::size_t(values - std::ranges::count_if(rows, has_value));
}

/// The rate of readings may change, so each batch is judged by its own.
void ReadingSink::thin_new_rows(std::size_t source) {
  SourceRows& own = sources_[source];
  if (!own.thinned_until && own.rows.size() <= first_exact_rows) return;
  if (own.thinned_until && own.rows.back().at <= *own.thinned_until) return;
  screen_new_rows(source);
  const Seconds from = own.thinned_until ? *own.thinned_until : own.rows[first_exact_rows - 1].at;
  const Seconds usual =
      usual_distance_of(std::span(own.rows).subspan(last_value_until(own.rows, from)));
  own.window = std::max(own.window, window_for(usual));
  own.shortest_bridge = std::min(own.shortest_bridge, energy::longest_bridge(usual));
  thin(source, from, energy::longest_bridge(usual));
  own.thinned_until = own.rows.back().at;
  if (!own.exact_until) own.exact_until = from;
}

void ReadingSink::make_room() {
  for (std::size_t source = 0; source < sources_.size(); ++source) thin_new_rows(source);
  if (row_count_ > content_.most_readings / 2)
    for (std::size_t source = 0; source < sources_.size(); ++source) {
      SourceRows& own = sources_[source];
      own.window *= 2;
      if (own.exact_until) thin(source, *own.exact_until, own.shortest_bridge);
    }
  thinned_count_ = row_count_;
}

void ReadingSink::finish() {
  if (thinned_count_ > 0) make_room();
  std::optional<Seconds> thinned_from;
  Seconds longest_window{0};
  run_.readings.reserve(row_count_);
  for (std::size_t source = 0; source < sources_.size(); ++source) {
    SourceRows& own = sources_[source];
    screen_new_rows(source);
    if (own.false_powers > 0)
      add_warning(run_, fmt::format("{}: {} reading(s) of a power that it cannot draw are left out",
                                    run_.sources.at(source).device, own.false_powers));
    for (const energy::Row& row : std::exchange(own.rows, {}))
      run_.readings.push_back(store::row_of(row, 0));
    if (!own.exact_until) continue;
    thinned_from = std::min(thinned_from.value_or(Seconds::max()), *own.exact_until);
    longest_window = std::max(longest_window, own.window);
  }
  std::ranges::stable_sort(run_.readings, {}, &store::Reading::seconds);
  if (!thinned_from) return;
  set(run_, std::string(store::thinned_key), fmt::to_string(thinned_from->count()));
  set(run_, window_key, fmt::to_string(longest_window.count()));
}

}  // namespace parajoule::importers

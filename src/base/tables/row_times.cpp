#include "base/tables/row_times.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <limits>

namespace parajoule::tables {
namespace {

/// The start and the end that a column gives, with their date. `joined` keeps a text that is made.
std::pair<std::string_view, std::string_view> texts_of(std::span<const Cell> cells,
                                                       const TimeColumn& column, bool has_ranges,
                                                       std::string& joined) {
  const std::string_view cell = cells[column.column].text;
  auto texts = has_ranges ? range_in(cell) : std::pair(cell, std::string_view());
  if (column.date && !cell.empty())
    texts.first = joined.assign(cells[*column.date].text).append(" ").append(texts.first);
  if (column.has_whole_hours && !cell.empty()) return {joined.append(":00"), ""};
  return texts;
}

/// Whether a step of local times looks like a change to or from summer time: clocks go back by up
/// to an hour, or leap by one, early on a Sunday in spring or autumn.
bool looks_like_change_of_clocks(std::int64_t time, const SeriesClock& clock) {
  using namespace std::chrono;
  const std::int64_t step = time - clock.previous.value_or(time);
  const bool goes_back = step < -nanoseconds_per_hour / 4 && step >= -nanoseconds_per_hour;
  const bool leaps = step >= nanoseconds_per_hour && clock.distance <= nanoseconds_per_hour / 2 &&
                     step <= nanoseconds_per_hour + 2 * clock.distance && clock.distance > 0;
  if (!goes_back && !leaps) return false;
  const sys_days day{days(time / nanoseconds_per_day)};
  const month in_month = year_month_day(day).month();
  return weekday(day) == Sunday && time % nanoseconds_per_day < 5 * nanoseconds_per_hour &&
         (in_month == March || in_month == April ||
          (in_month >= September && in_month <= November));
}

/// `00:00 - 00:14` and `00:00:00 - 00:14:59` name the last minute or second of a quarter hour.
std::int64_t with_last_unit(std::int64_t length) {
  constexpr std::int64_t five_minutes = 5 * nanoseconds_per_minute;
  for (const std::int64_t unit : {nanoseconds_per_second, nanoseconds_per_minute})
    if ((length + unit) % five_minutes == 0) return length + unit;
  return length;
}

}  // namespace

void RowTimes::survey(std::span<const Cell> cells, std::size_t line, NotationSurvey& survey) {
  const std::string_view cell = cells[columns_.time.date.value_or(columns_.time.column)].text;
  const std::string_view until_hour = cell.substr(0, cell.find(':'));
  // Only dates with slashes or hyphens can be read in two ways.
  if (until_hour == surveyed_ ||
      !(until_hour.contains('/') || until_hour.contains('-') || until_hour.contains(' ')))
    return;
  surveyed_ = until_hour;
  survey.add_time(line, usual_time_text(range_in(cell).first).first);
}

std::optional<ShownTimes> RowTimes::read(std::span<const Cell> cells) {
  auto [start, end] = texts_of(cells, columns_.time, columns_.has_ends, joined_start_);
  // An end on the next day may share the start's date, so its time of day is all that counts.
  if (columns_.end && columns_.end->date == columns_.time.date)
    end = cells[columns_.end->column].text;
  else if (columns_.end)
    end = texts_of(cells, *columns_.end, false, joined_end_).first;
  const auto time = starts_.read(start);
  if (!time || columns_.is_dated != (time->form > TimeForm::clock)) return {};
  if (end.empty()) return ShownTimes{.time = *time};
  const auto until = ends_.read(end);
  return until ? std::optional(ShownTimes{.time = *time, .end = until}) : std::nullopt;
}

std::string RowTimes::text(std::span<const Cell> cells) const {
  std::string joined;
  std::string text(texts_of(cells, columns_.time, false, joined).first);
  if (columns_.end && !cells[columns_.end->column].text.empty())
    text.append(" - ").append(cells[columns_.end->column].text);
  return text;
}

void UtcConverter::set_zone(const std::string& name) {
  zone_.reset();
  if (!name.empty()) zone_.emplace(name);
}

std::optional<std::int64_t> UtcConverter::in_zone(const CellTime& time,
                                                  std::optional<std::int64_t> previous) {
  if (time.zoned || !zone_ || !columns_.is_dated) return time.nanoseconds;
  // A row may repeat the second of the row above, but a row of a coarser table is the next one.
  const double same_second =
      time.has_seconds && time.nanoseconds % nanoseconds_per_minute != 0 ? 1 : 0;
  const std::int64_t previous_second = previous.value_or(0) / nanoseconds_per_second;
  const double after =
      previous ? double(previous_second) - same_second : -std::numeric_limits<double>::infinity();
  const std::int64_t local = time.nanoseconds / nanoseconds_per_second;
  const auto utc = zone_->utc(double(local), after);
  if (!utc) return {};
  return time.nanoseconds + (std::llround(*utc) - local) * nanoseconds_per_second;
}

std::expected<std::int64_t, NoUtc> UtcConverter::start_of(const CellTime& time,
                                                          SeriesClock& clock) {
  if (time.form == TimeForm::clock) {
    constexpr std::int64_t most_days = 20'000;  // their nanoseconds still fit
    const std::int64_t today = time.nanoseconds + clock.days * nanoseconds_per_day;
    if (clock.previous && today < *clock.previous - nanoseconds_per_day / 2 &&
        clock.days < most_days)
      ++clock.days;
    return time.nanoseconds + clock.days * nanoseconds_per_day;
  }
  const bool is_local = columns_.is_dated && !time.zoned;
  saw_local_times_ = saw_local_times_ || is_local;
  if (is_local && !zone_) {
    if (needs_zone_) return std::unexpected(NoUtc::needs_zone);
    if (looks_like_change_of_clocks(time.nanoseconds, clock))
      return std::unexpected(NoUtc::clocks_change);
  }
  if (!is_local || !zone_) return time.nanoseconds;
  if (const auto utc = in_zone(time, clock.previous)) return *utc;
  // The hour before clocks go forward ends at a time that they never show.
  const CellTime just_before{.nanoseconds = time.nanoseconds - nanoseconds_per_second};
  if (const auto utc =
          columns_.role == TimeRole::end ? in_zone(just_before, clock.previous) : std::nullopt)
    return *utc + nanoseconds_per_second;
  return std::unexpected(NoUtc::skipped_by_clocks);
}

/// Where clocks change within a row, markets write its end by the old clock or by the new one. The
/// shorter of both lengths is the true one.
std::optional<std::int64_t> UtcConverter::length_of(const ShownTimes& shown, std::int64_t start) {
  CellTime end = shown.end.value();
  if (end.form == TimeForm::clock) {
    end.nanoseconds += shown.time.nanoseconds / nanoseconds_per_day * nanoseconds_per_day;
    if (end.nanoseconds < shown.time.nanoseconds - nanoseconds_per_hour)
      end.nanoseconds += nanoseconds_per_day;
    end.zoned = shown.time.zoned;
  }
  std::optional<std::int64_t> length;
  for (const std::int64_t each :
       {end.nanoseconds - shown.time.nanoseconds, in_zone(end, start).value_or(start) - start})
    if (each > 0) length = std::min(each, length.value_or(each));
  return length.transform(with_last_unit);
}

std::expected<UtcTimes, NoUtc> UtcConverter::convert(const ShownTimes& shown, SeriesClock& clock) {
  const auto start = start_of(shown.time, clock);
  if (!start) return std::unexpected(start.error());
  if (clock.previous && *start > *clock.previous) clock.distance = *start - *clock.previous;
  clock.previous = *start;
  if (!shown.end) return UtcTimes{*start, {}};
  return UtcTimes{*start, length_of(shown, *start).transform([&](std::int64_t length) {
                    return *start + length;
                  })};
}

}  // namespace parajoule::tables

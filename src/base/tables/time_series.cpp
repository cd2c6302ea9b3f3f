#include "base/tables/time_series.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <unordered_map>

#include <fmt/format.h>

#include "base/error.h"
#include "base/tables/digits.h"
#include "base/tables/number.h"
#include "base/tables/row_times.h"
#include "base/tables/series_columns.h"
#include "base/tables/series_head.h"
#include "base/tables/series_rows.h"
#include "base/tables/sheet.h"
#include "base/tables/survey.h"
#include "base/tables/time_order.h"
#include "base/tables/trend.h"
#include "base/tables/value_cells.h"
#include "base/text.h"

namespace parajoule::tables {
namespace time_series {

constexpr std::size_t most_listed_lines = 1000;
/// More different labels than this are no devices, but numbers or times.
constexpr std::size_t most_devices = 4096;

/// Adds what a comment states. Only a meter's file is refused for a wrong value: the comments of a
/// market's export were not written for us, and may well name a `zone` such as DE-LU.
std::optional<std::string> add_comment(const SeriesRow& row, const SeriesInput& input,
                                       Statements& statements) {
  try {
    return add_statement(row.text, statements);
  } catch (const base::Error& error) {
    if (input.subject != Subject::meter) return {};
    throw wrong_line(input.place, row.line, error.what());
  }
}

/// Calls `take` for the comments among the first `count` lines.
void each_comment(std::string_view text, std::size_t count, const SeriesRows::Take& take) {
  Lines lines(text);
  for (std::string_view line; lines.next(line) && lines.number() <= count;)
    if (is_comment(line)) take({.text = line, .line = lines.number()});
}

/// What the option says, or else a comment at the top.
NamedColumns named_in(const SeriesInput& input) {
  constexpr std::size_t top_lines = 100;
  Statements top;
  each_comment(input.text, top_lines, [&](const SeriesRow& row) { add_comment(row, input, top); });
  if (!input.notation.columns.empty()) return named_columns(input.notation.columns, "--columns");
  try {
    return named_columns(top.notation.columns, "# columns:");
  } catch (const base::Error& error) {
    throw base::Error(base::Fault::input, fmt::format("{}: {}", input.place, error.what()));
  }
}

/// The rows that have the same labels.
struct Device {
  std::vector<std::pair<std::string, std::string>> labels;
  std::optional<CellTime> surveyed = {};
  SeriesClock clock = {};
  std::vector<TimeSeries> series = {};  ///< for each of the values; made at its first sample
};

/// The columns of one value, and what is found out about them.
struct Value {
  const ValueColumns* columns;
  std::vector<ValueCells> cells = {};
  Trend trend = {};
  ValueKind kind = ValueKind::rate;
  TimeRole role = TimeRole::instant;
};

/// What the times of the rows show.
struct Steps {
  std::size_t forward = 0, backward = 0, repeated_minutes = 0;
  bool has_only_whole_minutes = true;
  SeenCell first_repeated = {};
};

/// Reads the rows twice: for their notation, their order and the kind of their values; and to hand
/// them out. Rows in an unexpected notation, and rows that may need sorting, are read once more.
class Reader {
 public:
  Reader(const SeriesInput& input, const NamedColumns& named, const SeriesHead& head)
      : input_(input),
        named_(named),
        head_(head),
        columns_(series_columns(head, named, input)),
        rows_(head, input),
        converter_(columns_, input) {}

  SeriesSummary read(const TakeSample& take) {
    summary_.unused_titles = columns_.unused;
    survey_rows();
    settle_kinds();
    // A comment may change the zone or the clock of the rows below it.
    if (std::min(steps_.backward, steps_.forward) > 0 || has_comments_between_rows_)
      hand_out_sorted(take);
    else
      hand_out(take);
    std::ranges::stable_sort(summary_.skipped, {}, &Passed::line);
    summary_.lacks_zone = converter_.saw_local_times() && columns_.zone.empty() &&
                          summary_.statements.notation.zone.empty();
    return std::move(summary_);
  }

 private:
  enum class Shape : std::uint8_t { row, no_row, too_wide };

  bool is_sheet() const { return input_.notation.typed && head_.separator == ','; }
  bool is_meter() const { return input_.subject == Subject::meter; }
  base::Error wrong(std::size_t line, std::string_view why) const {
    return wrong_line(input_.place, line, why);
  }

  bool is_newest_first() const { return steps_.backward > steps_.forward; }

  /// Each pass begins anew with the clocks, and with what the rows add to the summary.
  void hand_out(const TakeSample& take) {
    summary_ = {.unused_titles = std::move(summary_.unused_titles), .is_dated = columns_.is_dated};
    for (Device& device : devices_) device.clock = {};
    update_zone();
    each_comment(input_.text, head_.line - 1, [&](const SeriesRow& row) { take_comment(row); });
    const auto take_each = [&](const SeriesRow& row) { take_row(row, take); };
    if (is_newest_first())
      rows_.read_backwards(take_each);
    else
      rows_.read_forwards(take_each);
  }

  void hand_out_sorted(const TakeSample& take) {
    TimeOrder order(is_newest_first() ? TimeOrder::FirstRow::bottom : TimeOrder::FirstRow::top);
    hand_out(std::bind_front(&TimeOrder::collect, &order));
    order.sort();
    hand_out(
        [&](const TimeSeries& series, const Sample& sample) { order.merge(series, sample, take); });
    summary_.disorder = order.disorder();
  }

  /// Fills `cells_` with a cell for each title.
  Shape split(const SeriesRow& row) {
    if (row.text == head_.row || is_comment(row.text)) return Shape::no_row;
    split_row(row.text, head_, cells_);
    const std::size_t width = head_.titles.size();
    while (cells_.size() > width && cells_.back().text.empty()) cells_.pop_back();
    // People write notes beside a sheet's table, but a number there may be the half of `62,5`.
    if (cells_.size() > width && (!is_sheet() || is_plain(cells_[width].text)))
      return Shape::too_wide;
    cells_.resize(width);
    const bool is_wanted = std::ranges::all_of(columns_.filters, [&](const auto& filter) {
      return std::ranges::equal(cells_[filter.first].text, filter.second, {}, small_letter,
                                small_letter);
    });
    return is_wanted ? Shape::row : Shape::no_row;
  }

  void survey_numbers(std::size_t line, NotationSurvey& survey) const {
    for (const ValueColumns& value : columns_.values)
      for (const auto& [column, unit] : value.terms) {
        const Cell& cell = cells_[column];
        if (input_.notation.typed && is_stored_number(cell)) continue;
        if (is_plain(cell.text))
          survey.add_number(line, cell.text, "");
        else
          survey.add_number(line, number_and_unit(with_ascii_digits(cell.text)).first, "");
      }
  }

  /// Starts the survey of the rows' order and values anew, in this notation.
  void take_notation(const Notation& notation) {
    times_.emplace(columns_, notation);
    values_.clear();
    for (const ValueColumns& columns : columns_.values) {
      values_.push_back({.columns = &columns});
      for (const auto& [column, unit] : columns.terms)
        values_.back().cells.emplace_back(input_.subject, unit, notation);
    }
    devices_.clear();
    device_numbers_.clear();
    steps_ = {};
  }

  /// Returns the notation of all rows. `take` gets each row of the table, with its cells in
  /// `cells_`.
  Notation find_notation(const SeriesRows::Take& take) {
    NotationSurvey survey(input_.place);
    Statements stated;
    RowTimes times(columns_, input_.notation);
    bool has_rows = false;
    each_comment(input_.text, head_.line - 1,
                 [&](const SeriesRow& row) { add_comment(row, input_, stated); });
    rows_.scan([&](const SeriesRow& row) {
      if (is_comment(row.text)) {
        add_comment(row, input_, stated);
        has_comments_between_rows_ = has_rows;
      }
      if (split(row) != Shape::row) return;
      has_rows = true;
      times.survey(cells_, row.line, survey);
      survey_numbers(row.line, survey);
      take(row);
    });
    if (!has_rows && !columns_.filters.empty())
      throw wrong(head_.line, fmt::format("no row has '{}' in the column '{}'",
                                          base::shown(columns_.filters[0].second),
                                          base::shown(head_.titles[columns_.filters[0].first])));
    Notation notation = input_.notation;
    if (notation.decimal == DecimalMark::unknown) notation.decimal = stated.notation.decimal;
    if (notation.dates == DateOrder::unknown) notation.dates = stated.notation.dates;
    // Europe's market time units begin with the day.
    if (notation.dates == DateOrder::unknown &&
        has_word(head_.titles[columns_.time.column], {"mtu"}))
      notation.dates = DateOrder::day_first;
    if (is_by_program()) survey.expect_points();
    notation.decimal = survey.mark(notation.decimal);
    notation.dates = survey.order(notation.dates);
    return notation;
  }

  /// Spreadsheets that write decimal commas separate by no comma or blank, and write no point in
  /// a Unix time. The commas of a workbook are ours.
  bool is_by_program() const {
    const auto has_point_in_time = [&](const std::vector<Cell>& cells) {
      const std::string_view time = cells[columns_.time.column].text;
      return is_plain(time) && time.find('.') == std::string_view("1764497472").size();
    };
    return !input_.notation.typed && (head_.separator == ',' || head_.separator == ' ' ||
                                      std::ranges::any_of(head_.first_rows, has_point_in_time));
  }

  /// The number of the row's device.
  std::size_t device_of(std::size_t line) {
    if (columns_.labels.empty() && !devices_.empty()) return 0;
    key_.clear();
    for (const std::size_t column : columns_.labels) key_.append(cells_[column].text) += '\n';
    const auto [found, is_new] = device_numbers_.try_emplace(key_, devices_.size());
    if (!is_new) return found->second;
    if (devices_.size() == most_devices)
      throw wrong(
          line,
          fmt::format(
              "the column '{}' tells over {} series apart; choose one with --columns '{}=CELL'",
              base::shown(head_.titles[columns_.labels[0]]), most_devices,
              base::shown(head_.titles[columns_.labels[0]])));
    Device& device = devices_.emplace_back();
    for (const std::size_t column : columns_.labels)
      device.labels.emplace_back(head_.titles[column], unquoted(cells_[column].text));
    return found->second;
  }

  /// The sum of a value's cells, which is NaN if one is missing; or why they cannot be read.
  std::expected<double, std::string> value_of(Value& value) {
    double sum = 0;
    for (std::size_t i = 0; i < value.cells.size(); ++i) {
      const Cell& cell = cells_[value.columns->terms[i].first];
      const auto term =
          value.cells[i].read(cell, columns_.units ? cells_[*columns_.units].text : "");
      if (!term)
        return std::unexpected(fmt::format("'{}' is {}", base::shown(cell.text), term.error()));
      sum += *term;
    }
    return sum;
  }

  bool needs_trend(const Value& value) const {
    return !named_.kind && value.columns->terms[0].second.of_energy;
  }

  /// Surveys the row in `cells_`. Returns false if its time cannot be read.
  bool survey_row(const SeriesRow& row) {
    if (row.is_cut_off) return true;
    const auto shown = times_->read(cells_);
    if (!shown) return false;
    const std::size_t number = device_of(row.line);
    const std::int64_t time = shown->time.nanoseconds;
    steps_.has_only_whole_minutes =
        steps_.has_only_whole_minutes && time % nanoseconds_per_minute == 0;
    std::optional<CellTime>& before = devices_[number].surveyed;
    if (before) {
      const bool is_midnight = shown->time.form == TimeForm::clock &&
                               before->nanoseconds - time > nanoseconds_per_day / 2;
      if (time != before->nanoseconds)
        ++(time > before->nanoseconds || is_midnight ? steps_.forward : steps_.backward);
      else if (!shown->time.has_seconds && !before->has_seconds && steps_.repeated_minutes++ == 0)
        steps_.first_repeated.keep_first(row.line - 1, times_->text(cells_));
    }
    before = shown->time;
    for (Value& value : values_)
      if (needs_trend(value))
        if (const auto read = value_of(value); read && !std::isnan(*read))
          value.trend.add(number, time, *read);
    return true;
  }

  void survey_rows() {
    // The notation is sure only after the last row, but most logs have the expected one.
    Notation expected = input_.notation;
    if (expected.dates == DateOrder::unknown) expected.dates = DateOrder::day_first;
    take_notation(expected);
    bool is_surveyed = true;
    const Notation found =
        find_notation([&](const SeriesRow& row) { is_surveyed = is_surveyed && survey_row(row); });
    if (!is_surveyed || found.dates != expected.dates ||
        (found.decimal == DecimalMark::comma) != (expected.decimal == DecimalMark::comma)) {
      take_notation(found);
      rows_.read_forwards([&](const SeriesRow& row) {
        if (split(row) == Shape::row) survey_row(row);
      });
    }
    // The hour that comes twice in autumn repeats few times. A log that has lost its seconds has
    // many.
    constexpr std::size_t steps_per_repeat = 4;
    if (is_meter() && steps_.repeated_minutes * steps_per_repeat > steps_.forward + steps_.backward)
      throw wrong(steps_.first_repeated.line, lost_seconds(steps_.first_repeated.cell));
  }

  std::optional<ValueKind> kind_of(const Value& value) const {
    if (!is_meter() && !named_.kind) return ValueKind::rate;
    const bool of_energy = value.columns->terms[0].second.of_energy;
    if (!is_meter() || (named_.kind && of_energy == (named_.kind == ValueKind::power)))
      throw wrong(head_.line, fmt::format("the kind in --columns does not fit the unit of '{}'",
                                          base::shown(value.columns->title)));
    if (named_.kind) return named_.kind;
    return of_energy ? value.trend.kind(value.columns->title, columns_.role) : ValueKind::power;
  }

  TimeRole role_of(const Value& value) const {
    const TimeRole role = columns_.role;
    switch (value.kind) {
      case ValueKind::rate:
        return role == TimeRole::instant ? TimeRole::start : role;
      case ValueKind::power:
        return columns_.has_ends || named_.times || role == TimeRole::change ? role
                                                                             : TimeRole::instant;
      case ValueKind::counter:
        return TimeRole::instant;
      case ValueKind::interval_energy:
        break;
    }
    if (role == TimeRole::start || role == TimeRole::end) return role;
    // The sum is the same in both ways. Exports name an interval of the clock by its start, and
    // scripts write what was used since their last reading.
    if (!input_.needs_dates)
      return steps_.has_only_whole_minutes && columns_.is_dated ? TimeRole::start : TimeRole::end;
    throw wrong(
        head_.line,
        fmt::format("'{0}' is the energy of each interval, but its time may start or end that: "
                    "add --columns times=start or --columns times=end",
                    base::shown(value.columns->title)));
  }

  void settle_kinds() {
    for (auto value = values_.begin(); value != values_.end();) {
      const auto kind =
          devices_.empty() ? kind_of(*value).value_or(ValueKind::counter) : kind_of(*value);
      if (value != values_.begin() && kind != ValueKind::counter) {
        summary_.unused_titles.push_back(value->columns->title);
        value = values_.erase(value);
        continue;
      }
      if (!kind)
        throw wrong(head_.line,
                    fmt::format("'{0}' may be a counter, or the energy of each interval: add "
                                "--columns kind=counter or --columns kind=interval",
                                base::shown(value->columns->title)));
      value->kind = *kind;
      value->role = role_of(*value);
      ++value;
    }
  }

  void update_zone() {
    const std::string& stated = summary_.statements.notation.zone;
    const std::string& given = stated.empty() ? input_.notation.zone : stated;
    converter_.set_zone(columns_.zone.empty() ? given : columns_.zone);
  }

  void remark(std::size_t line, std::string why) {
    if (summary_.remarks.size() < most_listed_lines)
      summary_.remarks.push_back({line, std::move(why)});
  }

  void leave_out(std::size_t line, std::string_view cause) {
    remark(line, fmt::format("left out, because {}", cause));
    if (input_.leave_out) input_.leave_out(line);
  }

  void take_comment(const SeriesRow& row) {
    const std::string zone = summary_.statements.notation.zone;
    if (const auto why = add_comment(row, input_, summary_.statements))
      remark(row.line, "was skipped: " + *why);
    if (zone != summary_.statements.notation.zone) update_zone();
  }

  void skip(std::size_t line, std::string why) {
    if (!is_meter()) throw wrong(line, why);
    if (input_.leave_out) input_.leave_out(line);
    if (summary_.skipped_count++ < most_listed_lines)
      summary_.skipped.push_back({line, std::move(why)});
  }

  bool has_value() {
    return std::ranges::any_of(values_, [&](Value& value) {
      const auto read = value_of(value);
      return !read || !std::isnan(*read);
    });
  }

  void skip_without_time(const SeriesRow& row) {
    const auto first =
        std::ranges::find_if(cells_, [](const Cell& cell) { return !cell.text.empty(); });
    const std::string text = times_->text(cells_);
    if (first != cells_.end() && is_total(first->text))
      leave_out(row.line, "it is a total of the rows above");
    else if (first != cells_.end() && is_digit(first->text.front()) &&
             first->text.contains(head_.separator) && !has_value())
      skip(row.line, "the whole row is in quotes, unlike those above it");
    else if (has_value() && (is_meter() || std::ranges::any_of(with_ascii_digits(text), is_digit)))
      skip(row.line,
           fmt::format(
               "'{}' is not a time{}", base::shown(text),
               is_meter() ? ": write seconds since 1970, or a time like 2025-11-30 10:11:12" : ""));
  }

  void skip_without_utc(const SeriesRow& row, NoUtc cause) {
    const std::string text = base::shown(times_->text(cells_));
    if (cause == NoUtc::needs_zone)
      throw wrong(row.line,
                  fmt::format("'{}' has no time zone: add one such as --zone Europe/Berlin{}", text,
                              is_meter() ? ", or a first line '# zone: Europe/Berlin'" : ""));
    if (cause == NoUtc::clocks_change)
      throw wrong(row.line,
                  fmt::format("clocks seem to change for summer time at '{}', which has no time "
                              "zone: add one such as --zone Europe/Berlin, or --zone UTC",
                              text));
    if (has_value())
      skip(row.line, fmt::format("'{}' is not a time in its zone, whose clocks skip it", text));
  }

  /// Returns whether the row can be read, with its cells in `cells_`.
  bool admit(const SeriesRow& row) {
    if (is_comment(row.text)) take_comment(row);
    const Shape shape = split(row);
    // Only a log may be read while it is written; an export of intervals just lacks its line end.
    const bool may_grow = is_meter() && values_[0].role == TimeRole::instant;
    if (shape == Shape::no_row) return false;
    if (row.is_cut_off && may_grow)
      leave_out(row.line, "the file ends within it");
    else if (row.has_open_quote)
      skip(row.line, "a quote in it is never closed");
    else if (shape == Shape::too_wide)
      skip(row.line,
           fmt::format("{} cells instead of {}: with decimal commas, separate the columns by "
                       "semicolons or tabs",
                       cells_.size(), head_.titles.size()));
    else
      return true;
    return false;
  }

  void take_row(const SeriesRow& row, const TakeSample& take) {
    if (!admit(row)) return;
    const auto shown = times_->read(cells_);
    if (!shown) {
      skip_without_time(row);
      return;
    }
    Device& device = devices_[device_of(row.line)];
    if (const auto utc = converter_.convert(*shown, device.clock))
      take_values(row.line, *utc, device, take);
    else
      skip_without_utc(row, utc.error());
  }

  void take_values(std::size_t line, const UtcTimes& times, Device& device,
                   const TakeSample& take) {
    const double ahead_seconds = summary_.statements.ahead_seconds;
    const std::int64_t ahead = ahead_seconds == 0 ? 0 : std::llround(ahead_seconds * 1e9);
    for (std::size_t i = 0; i < values_.size(); ++i) {
      Value& value = values_[i];
      if (i == device.series.size())
        device.series.push_back({series_count_++, value.columns->title, device.labels, value.kind,
                                 value.role, value.columns->terms[0].second.currency});
      const auto read = value_of(value);
      if (!read)
        skip(line,
             read.error() + (is_meter() ? "" : "; leave the cell empty if the value is not known"));
      Sample sample{.line = line, .time = times.time - ahead, .end = {}, .value = {}};
      if (read && !std::isnan(*read)) sample.value = *read;
      // A counter is read at the end of its row's interval.
      if (times.end && value.kind == ValueKind::counter)
        sample.time = *times.end - ahead;
      else if (times.end)
        sample.end = *times.end - ahead;
      take(device.series[i], sample);
    }
  }

  const SeriesInput& input_;
  const NamedColumns& named_;
  const SeriesHead& head_;
  const SeriesColumns columns_;
  SeriesRows rows_;
  UtcConverter converter_;
  std::optional<RowTimes> times_;
  std::vector<Value> values_;
  std::deque<Device> devices_;
  std::unordered_map<std::string, std::size_t> device_numbers_;
  std::string key_;
  std::vector<Cell> cells_;
  Steps steps_;
  std::size_t series_count_ = 0;
  bool has_comments_between_rows_ = false;
  SeriesSummary summary_;
};

}  // namespace time_series

std::string TimeSeries::name() const {
  std::string text;
  for (const auto& [column, cell] : labels)
    if (!cell.empty()) text.append(text.empty() ? "" : " ").append(cell);
  return text;
}

bool has_time_series(std::string_view text) {
  const auto head = series_head_of(text, {});
  if (!head) return false;
  std::size_t with_times = 0, with_either = 0;
  for (std::size_t i = 0; i < head->titles.size(); ++i) {
    const TimeForm form = head->form(i);
    const bool has_times =
        form > TimeForm::count || (form == TimeForm::count && says_time(head->titles[i]));
    with_times += has_times ? 1 : 0;
    with_either += has_times || !head->first_number(i).empty() ? 1 : 0;
  }
  return with_times > 0 && with_either > 1;
}

SeriesSummary read_time_series(const SeriesInput& input, const TakeSample& take) {
  const NamedColumns named = time_series::named_in(input);
  const auto head = series_head_of(input.text, named);
  if (!head)
    throw base::Error(
        base::Fault::input,
        fmt::format("{}: has no table with a column of times in its first hundred lines; "
                    "if it has one, name it with --columns time=NAME",
                    input.place));
  return time_series::Reader(input, named, *head).read(take);
}

}  // namespace parajoule::tables

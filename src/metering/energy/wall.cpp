#include "metering/energy/wall.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <numbers>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"
#include "base/nearest.h"
#include "base/parse.h"
#include "base/plain_file.h"
#include "base/tables/clean.h"
#include "base/tables/head.h"
#include "base/tables/lines.h"
#include "base/tables/moment.h"
#include "base/tables/notation.h"
#include "base/tables/number.h"
#include "base/tables/text.h"
#include "base/text.h"
#include "metering/energy/account.h"
#include "metering/energy/counter.h"
#include "metering/energy/points.h"

namespace parajoule::energy {

using base::Joules;
using base::joules_in_a_kilowatt_hour;
using base::Seconds;
using base::Watts;

namespace {

// What the lines of a wall meter's file that begin with # state.

/// 95 % bound: plug-in meters state 1 % and 2 %. Assumed.
constexpr double usual_bias = 0.02;

struct Stated {
  std::optional<double> zone = {};  ///< seconds east of Greenwich
  double ahead = 0;                 ///< seconds, of the meter's clock
  std::string outlet = "";
  double accuracy = usual_bias;
  int feeds = 1;
  tables::Notation notation = {};
};

/// Without the quotes and separators that a spreadsheet puts around a line of one cell.
std::string_view bare(std::string_view text) {
  constexpr std::string_view around = " \t\r\",;#";
  const std::size_t begin = text.find_first_not_of(around);
  if (begin == text.npos) return "";
  return text.substr(begin, text.find_last_not_of(around) - begin + 1);
}

std::optional<double> number_in(std::string_view value) {
  while (value.ends_with('s') || value.ends_with('%') || value.ends_with(' '))
    value.remove_suffix(1);
  if (value.starts_with('+')) value.remove_prefix(1);
  std::string plain(value);
  std::ranges::replace(plain, ',', '.');
  return tables::number_of(plain);
}

/// A value that cannot be taken.
struct Wrong {
  std::string why;
};

template <typename Choice>
Choice one_of(std::string_view value, std::pair<std::string_view, Choice> first,
              std::pair<std::string_view, Choice> second) {
  for (const auto& [name, choice] : {first, second})
    if (value == name) return choice;
  throw Wrong{
      fmt::format("'{}' is neither {} nor {}", base::shown(value), first.first, second.first)};
}

void take_number(std::string_view key, std::string_view value, Stated& stated) {
  const auto number = number_in(value);
  const bool fits = number && (key == "clock" || *number > 0) &&
                    (key != "feeds" || (*number == std::floor(*number) && *number < 1e6));
  if (!fits) throw Wrong{fmt::format("'{}' is not a valid number for {}", base::shown(value), key)};
  if (key == "clock") stated.ahead = *number;
  if (key == "accuracy") stated.accuracy = *number / 100;
  if (key == "feeds") stated.feeds = int(*number);
}

void take(std::string_view key, std::string_view value, Stated& stated) {
  using tables::DateOrder, tables::DecimalMark;
  if (key == "outlet") stated.outlet = value;
  if (key == "zone") {
    const auto zone = tables::zone_of(value);
    if (!zone)
      throw Wrong{
          fmt::format("'{}' is not a time zone; write it like UTC or +01:00", base::shown(value))};
    stated.zone = zone;
  }
  if (key == "dates")
    stated.notation.dates = one_of<DateOrder>(value, {"day-first", DateOrder::day_first},
                                              {"month-first", DateOrder::month_first});
  if (key == "decimal")
    stated.notation.decimal =
        one_of<DecimalMark>(value, {"comma", DecimalMark::comma}, {"point", DecimalMark::point});
  if (key == "clock" || key == "accuracy" || key == "feeds") take_number(key, value, stated);
}

/// These would change numbers if they were passed over in silence.
std::string misspelt(std::string_view key) {
  constexpr std::string_view numbers[] = {"clock", "accuracy", "feeds"};
  const auto near = base::nearest(key, numbers);
  return near ? fmt::format("'{}' is not known; did you mean '{}'?", base::shown(key), *near) : "";
}

/// Adds what the line states; lines without a known name and a colon are remarks. Throws
/// Error{input} that begins with `place` for a value that is none. Of a name that is nearly a known
/// one, returns why the line is passed over.
std::string state(std::string_view line, const std::string& place, Stated& stated) {
  line = bare(line);
  const std::size_t colon = line.find(':');
  if (colon == line.npos) return {};
  const std::string key = base::lower_case(bare(line.substr(0, colon)));
  constexpr std::string_view known[] = {"zone",  "clock", "outlet", "accuracy",
                                        "feeds", "dates", "decimal"};
  if (std::ranges::find(known, key) == std::end(known)) {
    const std::string why = misspelt(key);
    return why.empty() ? "" : fmt::format("{}: was skipped: {}", place, why);
  }
  try {
    take(key, bare(line.substr(colon + 1)), stated);
  } catch (const Wrong& wrong) {
    throw base::Error(base::Fault::input, fmt::format("{}: {}", place, wrong.why));
  }
  return {};
}

// What a counter showed as a run began and ended, of which only readings before and after are
// known.

/// Between the readings of a counter; with too few of them from nothing to twice the greatest.
double range_of_power(const std::vector<Row>& rows) {
  Extent powers;
  int count = 0;
  for (std::size_t i = 1; i < rows.size(); ++i) {
    const auto* before = std::get_if<double>(&rows[i - 1].reading);
    const auto* after = std::get_if<double>(&rows[i].reading);
    if (!before || !after) continue;
    powers.take((*after - *before) / (rows[i].at - rows[i - 1].at).count());
    ++count;
  }
  return count > 2 ? powers.width() : count > 0 ? 2 * powers.high : 0;
}

/// Moves a reading beside a run to the run's end, on the line to the next one within. Returns by
/// how much it may be wrong there; leaves it where it is if there is no such line.
double moved_to(Seconds end, Row& beside, const Row& within, double range) {
  auto* outer = std::get_if<double>(&beside.reading);
  const auto* inner = std::get_if<double>(&within.reading);
  if (!outer || !inner || within.at == end) return 0;
  const Seconds distance = within.at - beside.at;
  const double fraction = (end - beside.at) / distance;
  *outer += fraction * (*inner - *outer);
  beside.at = end;
  return range * std::fabs(distance.count()) * fraction * (1 - fraction);
}

/// Moves the readings on either side of the span to its ends, on the lines to their neighbours
/// within. By how much they may be wrong there becomes the resolution of the series. Those without
/// such a line are left out. The rows lie in the order of time, at most one of them on each side.
void end_within(Span span, Series& series) {
  std::vector<Row>& rows = series.rows;
  if (rows.size() < 2) return;
  const double range = range_of_power(rows);
  double first = 0, last = 0;
  if (rows.front().at < span.begin) first = moved_to(span.begin, rows[0], rows[1], range);
  if (rows.back().at > span.end)
    last = moved_to(span.end, rows.back(), rows[rows.size() - 2], range);
  if (first + last > 0)
    series.description.resolution = std::numbers::sqrt2 * std::hypot(first, last);
  std::erase_if(rows, [&](const Row& row) { return row.at < span.begin || row.at > span.end; });
}

/// 95 % bound of what is divided equally: the share is anybody's guess. Assumed.
constexpr double bias_of_a_share = 0.3;

constexpr Watts most{100'000};

namespace wall_columns {
using enum tables::Holds;
constexpr tables::Column all[] = {{"time", seconds},
                                  {"outlet"},
                                  {"watts", number, "W"},
                                  {"joules", number, "J"},
                                  {"kilowatt_hours", number, "kWh"}};
}  // namespace wall_columns

constexpr const char* numbers[] = {"watts", "joules", "kilowatt_hours"};

bool names_columns(std::string_view head) {
  std::vector<std::string_view> names;
  tables::split(head, ',', names);
  return tables::column(names, "time") && std::ranges::any_of(numbers, [&](const char* name) {
           return tables::column(names, name).has_value();
         });
}

constexpr tables::Layout layout{
    .columns = wall_columns::all, .is_head = names_columns, .remark = '#', .grows = true};

/// How dates and numbers are written: what was asked for, else what the file states.
tables::Notation notation_in(std::string_view text, const std::string& name,
                             tables::Notation asked) {
  Stated stated;
  tables::Lines lines(text);
  for (std::string_view line; lines.next(line);)
    if (is_remark(line, layout))
      state(line, fmt::format("{}, line {}", name, lines.number()), stated);
  if (asked.dates == tables::DateOrder::unknown) asked.dates = stated.notation.dates;
  if (asked.decimal == tables::DecimalMark::unknown) asked.decimal = stated.notation.decimal;
  return asked;
}

class Parser {
 public:
  Parser(std::string name, double start, Span wanted)
      : name_(std::move(name)), start_(start), wanted_(wanted) {}

  /// `text` is a table of the layout.
  void read(std::string_view text) {
    tables::Lines lines(text);
    for (std::string_view line; lines.next(line);) {
      number_ = lines.number();
      if (is_remark(line, layout)) {
        std::string why = state(line, fmt::format("{}, line {}", name_, number_), stated_);
        if (!why.empty()) remarks_.push_back(std::move(why));
        continue;
      }
      tables::split(line, ',', cells_);
      columns_.empty() ? head() : row();
    }
  }

  Wall result() {
    Wall wall{.series = {}, .remarks = std::move(remarks_)};
    for (auto& [key, rows] : rows_) wall.series.push_back(series_of(key, std::move(rows)));
    if (passed_over_ == 1)
      wall.remarks.push_back(
          fmt::format("{}: line {} was skipped: {}", name_, first_passed_over_, why_));
    else if (passed_over_ > 0)
      wall.remarks.push_back(fmt::format("{}: {} lines were skipped; the first is line {}: {}",
                                         name_, passed_over_, first_passed_over_, why_));
    if (wall.series.empty() && first_)
      wall.remarks.push_back(
          fmt::format("{}: has nothing from the time of the run: {}", name_, where_rows_lie()));
    else if (wall.series.empty() && passed_over_ == 0)
      wall.remarks.push_back(fmt::format("{}: has no rows", name_));
    return wall;
  }

 private:
  struct Key {
    std::string outlet;
    std::size_t column;
    auto operator<=>(const Key&) const = default;
  };
  struct Taken {
    Seconds at;
    std::optional<double> value;
  };

  std::string where_rows_lie() const {
    const std::string clock = "; check its clock and its time zone";
    if (*last_ < wanted_.begin)
      return fmt::format("its last row is {:.0f} s before the run{}",
                         (wanted_.begin - *last_).count(), clock);
    if (*first_ > wanted_.end)
      return fmt::format("its first row is {:.0f} s after the run{}",
                         (*first_ - wanted_.end).count(), clock);
    return "it has rows before and after the run, but none within";
  }

  base::Error wrong(std::string_view why) const {
    return {base::Fault::input, fmt::format("{}, line {}: {}", name_, number_, why)};
  }

  void head() {
    columns_.assign(cells_.begin(), cells_.end());
    time_ = *tables::column(cells_, "time");
    outlet_ = tables::column(cells_, "outlet");
    for (const char* name : numbers)
      if (const auto column = tables::column(cells_, name)) numbers_.push_back(*column);
  }

  std::optional<double> time_in(std::string_view text) const {
    if (const auto seconds = tables::number_of(text)) return *seconds - stated_.ahead;
    const auto moment = tables::moment_of(text);
    if (!moment) return {};
    if (!moment->zoned && !stated_.zone)
      throw wrong("a time without a time zone: start the file with a line '# zone: +01:00'");
    constexpr std::int64_t second = 1'000'000'000;
    const std::int64_t whole_seconds = moment->nanoseconds / second;
    const double shown =
        double(whole_seconds) + double(moment->nanoseconds % second) / double(second);
    return shown - (moment->zoned ? 0 : *stated_.zone) - stated_.ahead;
  }

  void row() {
    while (cells_.size() > columns_.size() && cells_.back().empty()) cells_.pop_back();
    if (cells_.size() > columns_.size())
      return pass_over(
          fmt::format("{1} cells instead of {0}: with decimal commas, separate the columns by "
                      "semicolons or tabs",
                      columns_.size(), cells_.size()));
    const std::string_view shown = time_ < cells_.size() ? cells_[time_] : "";
    const auto time = time_in(shown);
    if (!time)
      return pass_over(fmt::format(
          "'{}' is not a time: write seconds since 1970, or a time like 2025-11-30 10:11:12",
          base::shown(shown, 40)));
    const Seconds at(*time - start_);
    first_ = std::min(first_.value_or(at), at);
    last_ = std::max(last_.value_or(at), at);
    const std::string outlet(outlet_ && *outlet_ < cells_.size() ? cells_[*outlet_] : "");
    for (std::size_t column : numbers_) {
      const std::string_view cell = column < cells_.size() ? cells_[column] : "";
      take({outlet, column}, {at, tables::number_of(cell)});
      // "-" and "N/A" are a meter's way to say that it has none.
      if (cell.size() > 3 && !tables::number_of(cell))
        pass_over(
            fmt::format("'{}' is not a number of {}", base::shown(cell, 40), columns_[column]));
    }
  }

  bool counts(const Key& key) const { return columns_[key.column] != "watts"; }

  /// Of what a counter shows beside the run, the nearest on either side.
  void take(const Key& key, const Taken& row) {
    if (row.at >= wanted_.begin && row.at <= wanted_.end) return rows_[key].push_back(row);
    if (!counts(key) || !row.value) return;
    auto& [before, after] = beside_[key];
    if (row.at < wanted_.begin && (!before || row.at > before->at)) before = row;
    if (row.at > wanted_.end && (!after || row.at < after->at)) after = row;
  }

  void pass_over(std::string why) {
    if (passed_over_++ > 0) return;
    first_passed_over_ = number_;
    why_ = std::move(why);
  }

  Description described(const Key& key) const {
    std::string outlet = key.outlet.empty() ? stated_.outlet : key.outlet;
    if (outlet.empty()) outlet = "of the wall meter";
    Description description{
        .device = fmt::format("outlet {}", outlet),
        .device_kind = "outlet",
        .quantity = counts(key) ? Quantity::energy : Quantity::power,
        .unit = counts(key) ? "joules" : "watts",
        .label = Label::measured,
        .covers = fmt::format("outlet {}, column {} of the wall meter's file {}, joined by its "
                              "clock{}",
                              outlet, columns_[key.column], name_, clock()),
        .bias_relative = stated_.accuracy};
    if (stated_.feeds == 1) return description;
    description.label = Label::modelled;
    description.formula =
        fmt::format("what the outlet gives, divided by {}: it feeds as many nodes, in equal parts",
                    stated_.feeds);
    description.bias_relative = std::hypot(stated_.accuracy, bias_of_a_share);
    return description;
  }

  std::string clock() const {
    return stated_.ahead == 0 ? "" : fmt::format(", which is {} s ahead", stated_.ahead);
  }

  Series series_of(const Key& key, std::vector<Taken> taken) const {
    if (const auto found = beside_.find(key); found != beside_.end())
      for (const auto& row : {found->second.first, found->second.second})
        if (row) taken.push_back(*row);
    std::ranges::stable_sort(taken, {}, &Taken::at);
    Series series{.description = described(key), .rows = {}};
    const double unit = columns_[key.column] == "kilowatt_hours" ? joules_in_a_kilowatt_hour : 1;
    Counter counter({.range = {}, .most = most, .slack = Seconds(60)});
    for (const Taken& one : taken) {
      if (!series.rows.empty() && one.at == series.rows.back().at) continue;
      Reading reading = Gap{Gap::Cause::failed, "the file has no number"};
      if (one.value && counts(key))
        reading = counter.update(Joules{*one.value * unit}, one.at);
      else if (one.value && *one.value >= 0 && *one.value < most.value)
        reading = *one.value;
      else if (one.value)
        reading = Gap{Gap::Cause::implausible, fmt::format("{} W", *one.value)};
      if (double* value = std::get_if<double>(&reading)) *value /= stated_.feeds;
      series.rows.push_back({0, one.at, std::move(reading)});
    }
    if (counts(key)) end_within(wanted_, series);
    return series;
  }

  const std::string name_;
  const double start_;
  const Span wanted_;
  Stated stated_;
  std::vector<std::string> remarks_;
  std::size_t number_ = 0;
  std::vector<std::string_view> cells_;
  std::vector<std::string> columns_;
  std::size_t time_ = 0;
  std::optional<std::size_t> outlet_;
  std::vector<std::size_t> numbers_;
  std::map<Key, std::vector<Taken>> rows_;
  std::map<Key, std::pair<std::optional<Taken>, std::optional<Taken>>> beside_;  ///< before, after
  std::size_t passed_over_ = 0;
  std::size_t first_passed_over_ = 0;
  std::string why_;  ///< it was passed over
  std::optional<Seconds> first_;
  std::optional<Seconds> last_;
};

}  // namespace

Wall wall_in(std::string_view bytes, const std::string& name, double start, Span wanted,
             const tables::Notation& notation) {
  const tables::Text text(bytes, name,
                          [](std::string_view sheet) { return is_table(sheet, layout); });
  const std::string place = text.place(name);
  const auto table = tables::clean(text.view(), layout,
                                   notation_in(text.view(), place, text.notation(notation)), place);
  if (!table)
    throw base::Error(base::Fault::input,
                      fmt::format("{}: needs a line with the names of its columns: 'time' and one "
                                  "of 'watts', 'joules', 'kilowatt_hours'",
                                  place));
  Parser parser(place, start, wanted);
  parser.read(table->text);
  Wall wall = parser.result();
  for (const tables::Passed& line : table->passed)
    wall.remarks.insert(wall.remarks.begin(),
                        fmt::format("{}, line {}: {}", place, line.line, line.why));
  return wall;
}

Wall wall_of(const std::filesystem::path& file, double start, Span wanted,
             const tables::Notation& notation) {
  constexpr std::size_t most_bytes = std::size_t(4) << 30;
  return wall_in(base::plain_text(file, most_bytes), file.filename().string(), start, wanted,
                 notation);
}

}  // namespace parajoule::energy

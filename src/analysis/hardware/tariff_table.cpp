// Reads a table of prices or emissions into a Tariff.

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "analysis/hardware/column_title.h"
#include "analysis/hardware/tariff.h"
#include "analysis/hardware/time_zone.h"
#include "base/error.h"
#include "base/tables/cells.h"
#include "base/tables/lines.h"
#include "base/tables/moment.h"
#include "base/tables/number.h"
#include "base/text.h"

namespace parajoule::hardware {
namespace tariff_table {

using tables::Holds;

// Exports of Electricity Maps have "Datetime (UTC)" and "Carbon intensity gCO₂eq/kWh (Life cycle)",
// older ones "(LCA)"; those of ENTSO-E's Transparency Platform "MTU (CET/CEST)" with both ends of
// each period, and "Day-ahead Price (EUR/MWh)", older ones "[EUR/MWh]".
constexpr tables::Column usual_columns[] = {{"time", Holds::time},
                                            {"time (*", Holds::time},
                                            {"time UTC*", Holds::time},
                                            {"timestamp*", Holds::time},
                                            {"Datetime*", Holds::time},
                                            {"MTU*"},
                                            {"grams_per_kwh", Holds::number},
                                            {"price_per_kwh", Holds::number},
                                            {"grams_per_kwh*", Holds::number},
                                            {"price_per_kwh*", Holds::number},
                                            {"Carbon intensity*", Holds::number},
                                            {"Actual carbon intensity*", Holds::number},
                                            {"Day-ahead Price*", Holds::number}};

using Names = std::vector<std::string_view>;

/// The first column whose name begins with one of `beginnings`, and holds `part`.
std::optional<std::size_t> column_of(const Names& names,
                                     std::initializer_list<std::string_view> beginnings,
                                     std::string_view part = "") {
  for (std::size_t i = 0; i < names.size(); ++i)
    for (const std::string_view beginning : beginnings)
      if (names[i].starts_with(beginning) && names[i].find(part) != part.npos &&
          !names[i].ends_with("zone"))
        return i;
  return {};
}

std::optional<std::size_t> time_column(const Names& names) {
  return column_of(names, {"time", "datetime", "mtu"});
}

std::optional<std::size_t> value_column(const Names& names, Tariff::Of of) {
  if (of == Tariff::Of::price) return column_of(names, {"price_per_kwh", "day_ahead_price"});
  for (const std::string_view part : {"life_cycle", "lca", ""})
    if (const auto column = column_of(
            names, {"grams_per_kwh", "carbon_intensity", "actual_carbon_intensity"}, part))
      return column;
  return {};
}

template <Tariff::Of of>
bool has_usual_columns(std::string_view line) {
  Names names;
  tables::split(line, ',', names);
  return time_column(names) && value_column(names, of);
}

base::Error wrong(const tables::Cells& row, const std::string& why) {
  return {base::Fault::input, fmt::format("{}: {}", row.place, why)};
}

std::string columns_option(Tariff::Of of) { return fmt::format("{}-columns", option_of(of)); }

/// The value of `--price-columns`: time, value and unit, which may be empty.
std::array<std::string, 3> named_columns(Tariff::Of of, const std::string& text) {
  if (text.empty()) return {};
  Names parts;
  tables::split(text, ',', parts);
  if (parts.size() == 2) parts.emplace_back();
  if (parts.size() != 3 || tables::words_of(parts[0]).empty() || tables::words_of(parts[1]).empty())
    throw base::Error(base::Fault::usage,
                      fmt::format("{} {}: must be TIME,VALUE or TIME,VALUE,UNIT",
                                  columns_option(of), base::shown(text)));
  return {std::string(parts[0]), std::string(parts[1]), std::string(parts[2])};
}

/// The columns whose titles have just these words or, if there is none, begin with them.
std::vector<std::size_t> columns_titled(const tables::Cells& row, std::string_view name) {
  const std::vector<std::string> wanted = tables::words_of(name);
  std::vector<std::size_t> equal, longer;
  for (std::size_t i = 0; i < row.titles.size(); ++i) {
    const std::vector<std::string> words = tables::words_of(row.titles[i]);
    if (std::ranges::mismatch(wanted, words).in1 == wanted.end())
      (words == wanted ? equal : longer).push_back(i);
  }
  return equal.empty() ? longer : equal;
}

std::size_t only_column(const tables::Cells& row, std::string_view name) {
  const std::vector<std::size_t> found = columns_titled(row, name);
  if (found.size() == 1) return found[0];
  throw wrong(row, fmt::format("{} columns begin with the words '{}'; give the whole name",
                               found.size(), base::shown(name)));
}

double seconds_of(const tables::Moment& moment) { return double(moment.nanoseconds) / 1e9; }

/// A cell such as `2026-01-01 00:00:00` or `01/01/2026 00:00:00 (CET) - 01/01/2026 01:00:00 (CET)`.
struct Period {
  tables::Moment begin;
  std::string_view zone;  ///< (CET)
  double length = 0;      ///< 0 if the cell has no end; too long where clocks go forward
};

std::optional<Period> time_in(std::string_view text, tables::DateOrder dates) {
  const std::size_t bracket = std::min(text.find('('), text.size());
  const auto written = tables::written_time(text.substr(0, bracket), dates);
  const auto moment = written ? tables::moment_of(written->text) : std::nullopt;
  return moment ? std::optional(Period{*moment, text.substr(bracket)}) : std::nullopt;
}

std::optional<Period> period_in(std::string_view text, tables::DateOrder dates) {
  const std::string_view to = !text.contains(" – ") ? " - " : " – ";
  const std::size_t dash = text.find(to);
  auto period = time_in(text.substr(0, dash), dates);
  if (!period || dash == text.npos) return period;
  const std::string_view rest = text.substr(dash + to.size());
  if (const auto end = time_in(rest, dates))
    period->length = std::max(0.0, seconds_of(end->begin) - seconds_of(period->begin));
  else if (rest.find_first_of("/.-") != rest.npos)  // An end without a date is fine.
    return {};
  return period;
}

class Reader {
 public:
  Reader(Tariff::Of of, const TariffFormat& format)
      : named(named_columns(of, format.columns)),
        of_(of),
        given_zone_(format.zone),
        dates_(format.notation.dates) {
    // ENTSO-E writes the day first in its periods.
    if (dates_ == tables::DateOrder::unknown && format.columns.empty())
      dates_ = tables::DateOrder::day_first;
  }

  void take(const tables::Cells& row) {
    if (value_.empty()) choose_columns(row);
    if (!is_first_auction(row)) return;
    check_area(row);
    const std::string *value = row.text(value_), *time = row.text(time_);
    if (!time) return;
    const auto period = period_in(*time, dates_);
    const auto begin = period ? begin_of(*period, row) : std::nullopt;
    previous_ = begin.value_or(previous_);
    if (!value || value->find_first_of("0123456789") == value->npos) return;  // such as n/e
    if (!period || !begin) throw wrong(row, why_no_time(*time));
    const auto number = tables::number_of(*value);
    if (!number || (of_ == Tariff::Of::carbon && *number < 0))
      throw wrong(row,
                  fmt::format("'{}' is {}; leave the cell empty if the value is not known",
                              base::shown(*value), number ? "negative" : "not a plain number"));
    slots.push_back({previous_, previous_ + period->length, *number / unit.divisor});
  }

  const std::array<std::string, 3> named;
  std::vector<Tariff::Slot> slots;
  TariffUnit unit;

 private:
  std::string why_no_time(std::string_view cell) const {
    using enum tables::DateOrder;
    std::string why = fmt::format("'{}' is not a time", base::shown(cell));
    if (period_in(cell, dates_)) return why + " in its zone, whose clocks skip it";
    if (period_in(cell, day_first) || period_in(cell, month_first))
      why += "; --dates sets the order of day and month";
    return why;
  }

  void choose_columns(const tables::Cells& row) {
    const Names names(row.columns.begin(), row.columns.end());
    const bool usual = named[0].empty();
    const std::size_t time = usual ? time_column(names).value() : only_column(row, named[0]);
    const std::size_t value = usual ? value_column(names, of_).value() : only_column(row, named[1]);
    time_ = names[time];
    value_ = names[value];
    for (const std::string& name : row.columns) {
      if (tables::words_of(name) == tables::words_of("Sequence")) sequence_ = name;
      if (tables::words_of(name) == tables::words_of("Area")) area_ = name;
    }
    // Only the file's own spelling tells GBp from GBP.
    std::string title(tables::unquoted(row.titles.at(value)));
    if (tables::words_of(title) != tables::words_of(value_)) title = value_;  // GramsPerKwh
    choose_unit(row, named[2].empty() ? title : named[2]);
    const std::string zone = zone_in(row.titles.at(time)).value_or(given_zone_);
    if (!zone.empty()) zone_.emplace(zone);
  }

  void choose_unit(const tables::Cells& row, const std::string& text) {
    const bool carbon = of_ == Tariff::Of::carbon;
    const auto found = carbon ? carbon_unit_in(text) : price_unit_in(text);
    if (!found)
      throw wrong(row, fmt::format("'{}' has no unit that is known, such as {}; put one into the "
                                   "column's name, or use {} TIME,VALUE,UNIT",
                                   base::shown(text), carbon ? "g/kWh" : "EUR/MWh or ct/kWh",
                                   columns_option(of_)));
    unit = *found;
  }

  /// The first of several auctions is the coupled market of Europe.
  bool is_first_auction(const tables::Cells& row) const {
    const std::string* cell = sequence_.empty() ? nullptr : row.text(sequence_);
    if (!cell) return true;
    std::vector<std::string> words = tables::words_of(*cell);
    std::erase(words, "sequence");
    if (words.size() != 1 || (words[0] != "without" && !tables::is_plain(words[0])))
      throw wrong(row, fmt::format("'{}' is neither 'Without Sequence' nor a numbered one, such as "
                                   "'Sequence 1'",
                                   base::shown(*cell)));
    return words[0] == "without" || words[0] == "1";
  }

  void check_area(const tables::Cells& row) {
    const std::string* area = area_.empty() ? nullptr : row.text(area_);
    if (!area) return;
    if (first_area_.empty()) first_area_ = *area;
    if (first_area_ != *area)
      throw wrong(
          row, fmt::format("has several areas, {} and {}: export one alone", first_area_, *area));
  }

  std::optional<Moment> begin_of(const Period& period, const tables::Cells& row) const {
    const double shown = seconds_of(period.begin);
    if (period.begin.zoned) return shown;
    if (const auto offset = offset_of_abbreviation(period.zone)) return shown - *offset;
    if (zone_) return zone_->utc(shown, previous_);
    throw wrong(row, fmt::format("'{}' has no time zone: add one such as --zone Europe/Berlin",
                                 base::shown(row.texts.at(time_))));
  }

  Tariff::Of of_;
  std::string given_zone_;
  tables::DateOrder dates_;
  std::string time_, value_, sequence_, area_;  ///< names of columns
  std::optional<TimeZone> zone_;
  std::string first_area_;
  Moment previous_ = -std::numeric_limits<double>::infinity();  ///< the begin of the latest row
};

/// The pattern for the columns that begin so. The reader of tables looks at what precedes ` [`.
std::string pattern_of(const std::string& name) { return name.substr(0, name.find(" [")) + "*"; }

}  // namespace tariff_table

Tariff Tariff::in_table(Of of, std::string_view bytes, const std::string& name,
                        const TariffFormat& format) {
  using namespace tariff_table;
  Reader reader(of, format);
  const bool carbon = of == Of::carbon;
  tables::Layout layout{usual_columns,
                        carbon ? has_usual_columns<Of::carbon> : has_usual_columns<Of::price>};
  std::string expected = fmt::format("'time' and '{}_per_kwh'; {} names others",
                                     carbon ? "grams" : "price", columns_option(of));
  const std::string time = pattern_of(reader.named[0]), value = pattern_of(reader.named[1]);
  std::array<tables::Column, 2> named = {{{time, Holds::time}, {value, Holds::number}}};
  if (!format.columns.empty()) {
    if (time.size() < value.size()) std::swap(named[0], named[1]);  // one may begin the other
    layout = {named, nullptr};
    expected =
        fmt::format("'{}' and '{}'", base::shown(reader.named[0]), base::shown(reader.named[1]));
  }
  tables::each_row({bytes, name, layout, expected, format.notation},
                   [&](const tables::Cells& row) { reader.take(row); });
  return {std::move(reader.slots), reader.unit.currency, name};
}

}  // namespace parajoule::hardware

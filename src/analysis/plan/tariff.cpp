#include "analysis/plan/tariff.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <limits>

#include <fmt/format.h>

#include "analysis/plan/cells.h"
#include "analysis/plan/central_europe.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "base/tables/lines.h"
#include "base/tables/moment.h"
#include "base/tables/number.h"
#include "base/text.h"
#include "metering/energy/account.h"
#include "metering/measure/series.h"
#include "metering/store/file_name.h"

namespace parajoule::plan {
namespace {

// Exports of Electricity Maps have "Datetime (UTC)" and "Carbon intensity gCO₂eq/kWh (Life cycle)",
// older ones "(LCA)"; those of ENTSO-E's Transparency Platform "MTU (CET/CEST)" with both ends of
// each period, and "Day-ahead Price (EUR/MWh)", older ones "[EUR/MWh]".
namespace tariff_columns {
using enum tables::Holds;
constexpr tables::Column all[] = {{"time", time},
                                  {"timestamp", time},
                                  {"Datetime*", time},
                                  {"MTU*"},
                                  {"Sequence"},
                                  {"Area"},
                                  {"grams_per_kwh", number},
                                  {"price_per_kwh", number},
                                  {"Carbon intensity*", number},
                                  {"Day-ahead Price*", number}};
}  // namespace tariff_columns

/// Of moments, in seconds.
constexpr double rounding = 1e-3;

using Names = std::vector<std::string_view>;

/// The first column whose name begins with one of `beginnings`, and holds `part`.
std::optional<std::string> column_of(const Names& names,
                                     std::initializer_list<std::string_view> beginnings,
                                     std::string_view part = "") {
  for (const std::string_view name : names)
    for (const std::string_view beginning : beginnings)
      if (name.starts_with(beginning) && name.find(part) != name.npos) return std::string(name);
  return {};
}

std::optional<std::string> time_column(const Names& names) {
  Names others = names;
  std::erase_if(others, [](std::string_view name) { return name.ends_with("zone"); });
  return column_of(others, {"time", "datetime", "mtu"});
}

std::optional<std::string> value_column(const Names& names, Tariff::Of of) {
  if (of == Tariff::Of::price) return column_of(names, {"price_per_kwh", "day_ahead_price"});
  for (const std::string_view part : {"life_cycle", "lca", ""})
    if (auto column = column_of(names, {"grams_per_kwh", "carbon_intensity"}, part)) return column;
  return {};
}

template <Tariff::Of of>
bool names_columns(std::string_view line) {
  Names names;
  tables::split(line, ',', names);
  return time_column(names) && value_column(names, of);
}

constinit const tables::Layout carbon_layout{.columns = tariff_columns::all,
                                             .is_head = names_columns<Tariff::Of::carbon>};
constinit const tables::Layout price_layout{.columns = tariff_columns::all,
                                            .is_head = names_columns<Tariff::Of::price>};

double seconds_of(const tables::Moment& moment) { return double(moment.nanoseconds) / 1e9; }

/// A cell such as `2026-01-01 00:00:00` or
/// `01/01/2026 00:00:00 (CET) - 01/01/2026 01:00:00 (CET)`, as the clocks show it.
struct Shown {
  explicit Shown(std::string_view cell) : text(cell) {
    const std::string_view to = text.find(" – ") == text.npos ? " - " : " – ";
    const std::size_t dash = text.find(to);
    begin = moment(text.substr(0, dash), zone);
    if (dash == text.npos) return;
    std::string_view other;
    const auto end = moment(text.substr(dash + to.size()), other);
    // An end may be a time of day alone; with a date, it has to exist.
    if (!end && text.find_first_of("/.-", dash + to.size()) != text.npos) begin.reset();
    if (begin && end) length = std::max(0.0, seconds_of(*end) - seconds_of(*begin));
  }

  std::string_view text;
  std::optional<tables::Moment> begin;
  std::string_view zone;  ///< (CET)
  double length = 0;      ///< 0: not told. Where clocks change, longer than it was

 private:
  static std::optional<tables::Moment> moment(std::string_view text, std::string_view& zone) {
    const std::size_t bracket = std::min(text.find('('), text.size());
    zone = base::trimmed(text.substr(bracket));
    const auto written =
        tables::written_time(base::trimmed(text.substr(0, bracket)), tables::DateOrder::day_first);
    return written ? tables::moment_of(written->text) : std::nullopt;
  }
};

/// Reads one table, row by row.
class Rows {
 public:
  explicit Rows(Tariff::Of of) : of_(of) {}

  struct Entry {
    Moment begin;
    double length;  ///< in seconds; 0: not told
    double value;
  };

  void take(const Cells& row) {
    if (value_.empty()) choose_columns(row);
    const std::string* sequence = row.text("Sequence");
    // Of several auctions the first one is the coupled market of Europe.
    if (sequence && *sequence != "Sequence 1" && *sequence != "Without Sequence") return;
    check_area(row);
    const std::string* value = row.text(value_);
    const std::string* time = row.text(time_);
    const bool known = value && value->find_first_of("0123456789") != value->npos;  // not n/e
    if (!time) return;
    const Shown shown(*time);
    if (!known && !shown.begin) return;
    before_ = begin_of(shown, row.place);  // also of an hour whose number is not known yet
    if (!known) return;
    const auto number = tables::number_of(*value);
    if (!number || (of_ == Tariff::Of::carbon && *number < 0))
      throw base::Error(
          base::Fault::input,
          fmt::format("{}: '{}' is {}; leave the cell empty if the value is not known", row.place,
                      base::shown(*value), number ? "negative" : "not a plain number"));
    entries.push_back({before_, shown.length, *number / units_});
  }

  std::vector<Entry> entries;
  std::string currency;

 private:
  void choose_columns(const Cells& row) {
    const Names names(row.columns.begin(), row.columns.end());
    time_ = time_column(names).value_or("");
    value_ = value_column(names, of_).value_or("");
    const std::size_t slash = std::min(value_.find("/MWh"), value_.find("/mwh"));
    if (slash == value_.npos && value_.starts_with("day_ahead") &&
        value_.find("kwh") == value_.npos)
      throw base::Error(base::Fault::input, row.place +
                                                ": the prices have no unit: call the column "
                                                "'Day-ahead Price (EUR/MWh)' or 'price_per_kwh'");
    if (slash == value_.npos || slash < 3) return;
    units_ = 1000;
    currency = value_.substr(slash - 3, 3);
    std::ranges::transform(currency, currency.begin(),
                           [](char c) { return c >= 'a' && c <= 'z' ? char(c - 32) : c; });
  }

  void check_area(const Cells& row) {
    const std::string* area = row.text("Area");
    if (!area) return;
    if (area_.empty()) area_ = *area;
    if (area_ != *area)
      throw base::Error(base::Fault::input,
                        fmt::format("{}: has several areas, {} and {}: export one alone", row.place,
                                    area_, *area));
  }

  Moment begin_of(const Shown& shown, const std::string& place) const {
    if (!shown.begin)
      throw base::Error(base::Fault::input,
                        fmt::format("{}: '{}' is not a time", place, base::shown(shown.text, 60)));
    const double begin = seconds_of(*shown.begin);
    if (shown.begin->zoned || time_.find("utc") != time_.npos) return begin;
    if (shown.zone == "(CET)" || time_ == "mtu_(cet)") return begin - 3600;
    if (shown.zone == "(CEST)") return begin - 7200;
    if (time_.find("cet/cest") == time_.npos)
      throw base::Error(base::Fault::input,
                        fmt::format("{}: '{}' has no time zone: write 2026-01-01T00:00+01:00",
                                    place, base::shown(shown.text, 60)));
    return from_central_europe(begin, before_);
  }

  Tariff::Of of_;
  std::string time_;
  std::string value_;
  std::string area_;
  double units_ = 1;  ///< of the file in one a kilowatt hour
  Moment before_ = -std::numeric_limits<double>::infinity();  ///< that of the row above
};

/// What a node drew between two moments of a record; measured, or if nothing was, modelled.
double joules_in(const std::map<int, std::vector<energy::Series>>& nodes,
                 const energy::Span& span) {
  double measured = 0, modelled = 0;
  for (const auto& [node, series] : nodes) {
    const energy::Totals totals = energy::account(series, span).totals;
    if (totals.measured) measured += totals.measured->energy().value;
    if (totals.modelled) modelled += totals.modelled->energy().value;
  }
  return measured > 0 ? measured : modelled;
}

}  // namespace

Tariff Tariff::told(Of of, std::string_view option, const std::string& words,
                    const tables::Notation& notation) {
  char* end = nullptr;
  const double number = std::strtod(words.c_str(), &end);  // also `nan`, which is to be refused
  if (!words.empty() && end == words.c_str() + words.size()) {
    if (number >= 0 && number < 1e9) return Tariff(number);
    throw base::Error(base::Fault::usage, fmt::format("{} {}: must be {}", option, words,
                                                      number >= 1e9 ? "below 1e9" : "at least 0"));
  }
  std::error_code failed;
  if (!std::filesystem::exists(words, failed))
    throw base::Error(base::Fault::usage, fmt::format("{} {}: is neither a number nor a file",
                                                      option, base::shown(words)));
  constexpr std::size_t most_bytes = 1 << 28;
  return in_table(of, base::plain_text(words, most_bytes),
                  std::filesystem::path(words).filename().string(), notation);
}

Tariff Tariff::in_table(Of of, std::string_view bytes, const std::string& name,
                        const tables::Notation& notation) {
  Rows rows(of);
  const bool carbon = of == Of::carbon;
  each_row({.bytes = bytes,
            .name = name,
            .layout = carbon ? carbon_layout : price_layout,
            .expected = carbon ? "'time' and 'grams_per_kwh', or those of Electricity Maps"
                               : "'time' and 'price_per_kwh', or those of ENTSO-E",
            .notation = notation},
           [&](const Cells& row) { rows.take(row); });
  Tariff tariff;
  tariff.currency_ = rows.currency;
  for (const Rows::Entry& entry : rows.entries)
    tariff.slots_.push_back({entry.begin, entry.begin + entry.length, entry.value});
  tariff.close_slots(name);
  return tariff;
}

/// Each lasts until the next one, but no longer than the table says, or than most do: what is
/// missing stays missing.
void Tariff::close_slots(const std::string& name) {
  std::ranges::sort(slots_, {}, &Slot::begin);
  const auto twice = std::ranges::unique(slots_, [](const Slot& a, const Slot& b) {
    return a.begin == b.begin && a.value == b.value;
  });
  slots_.erase(twice.begin(), twice.end());
  if (slots_.size() < 2)
    throw base::Error(base::Fault::input, name + ": has fewer than two times with a number");
  std::vector<double> lengths;
  for (std::size_t i = 1; i < slots_.size(); ++i)
    lengths.push_back(slots_[i].begin - slots_[i - 1].begin);
  if (std::ranges::find(lengths, 0.0) != lengths.end())
    throw base::Error(base::Fault::input,
                      name + ": has several numbers for the same times: export one series alone");
  std::ranges::nth_element(lengths, lengths.begin() + std::ptrdiff_t(lengths.size() / 2));
  const double usual = lengths[lengths.size() / 2];
  for (std::size_t i = 0; i < slots_.size(); ++i) {
    Slot& slot = slots_[i];
    if (slot.end <= slot.begin) slot.end = slot.begin + usual;
    if (i + 1 < slots_.size()) slot.end = std::min(slot.end, slots_[i + 1].begin);
  }
}

std::optional<double> Tariff::mean(Moment begin, Moment end) const {
  if (always_) return always_;
  double sum = 0, covered = 0;
  auto slot = std::ranges::upper_bound(slots_, begin, {}, &Slot::begin);
  if (slot != slots_.begin()) --slot;
  for (; slot != slots_.end() && slot->begin < end; ++slot) {
    const double part = std::min(end, slot->end) - std::max(begin, slot->begin);
    if (part <= 0) continue;
    covered += part;
    sum += part * slot->value;
  }
  if (covered <= 0 || covered < end - begin - rounding) return {};
  return sum / covered;
}

std::vector<Moment> Tariff::changes(Moment after, Moment until) const {
  std::vector<Moment> moments;
  for (const Slot& slot : slots_)
    for (const Moment at : {slot.begin, slot.end})
      if (at > (moments.empty() ? after : moments.back()) + rounding && at < until - rounding)
        moments.push_back(at);
  return moments;
}

std::optional<double> mean_over(const Tariff& tariff, const store::Reader& record) {
  if (tariff.always()) return tariff.always();
  const double start = store::seconds_of_utc(record.run().started_utc);
  const auto nodes = measure::series_of(record);
  const auto [first, last] = record.metered();
  std::vector<Moment> edges = tariff.changes(start + first.count(), start + last.count());
  edges.push_back(start + last.count());
  double sum = 0, all = 0;
  Moment begin = start + first.count();
  for (const Moment end : edges) {
    const auto value = tariff.mean(begin, end);
    if (!value) return {};
    const double joules =
        end > begin ? joules_in(nodes, {base::Seconds(begin - start), base::Seconds(end - start)})
                    : 0;
    sum += joules * *value;
    all += joules;
    begin = end;
  }
  return all > 0 ? std::optional(sum / all) : std::nullopt;
}

std::optional<double> factor_of(Tariff::Of of, const std::string& words,
                                const tables::Notation& notation, const store::Reader* record) {
  if (words.empty()) return {};
  const char* const option = of == Tariff::Of::carbon ? "--carbon" : "--price";
  const Tariff tariff = Tariff::told(of, option, words, notation);
  if (tariff.always() || !record) return tariff.always();
  if (const auto mean = mean_over(tariff, *record)) return mean;
  throw base::Error(base::Fault::input,
                    fmt::format("{} {}: covers {} to {}, which is not all of the run", option,
                                words, moment_text(tariff.first()), moment_text(tariff.last())));
}

std::optional<Start> cheapest_start(const Tariff& tariff, double seconds, Moment earliest,
                                    Moment latest_end) {
  // Between two starts at which the run begins or ends with a change, its cost changes evenly.
  const Moment latest = std::max(earliest, latest_end - seconds);
  std::vector<Moment> starts = {earliest, latest};
  for (const Moment change : tariff.changes(earliest, latest_end))
    for (const Moment at : {change, change - seconds})
      if (earliest < at && at < latest) starts.push_back(at);
  std::ranges::sort(starts);
  constexpr double noise = 1e-9;  // of a sum: of equal ones the earliest is meant
  std::optional<Start> best;
  for (const Moment at : starts) {
    const auto mean = tariff.mean(at, at + seconds);
    if (mean && (!best || *mean < best->mean - noise * std::abs(best->mean)))
      best = Start{.at = at, .mean = *mean};
  }
  if (best) best->at_once = tariff.mean(earliest, earliest + seconds);
  return best;
}

std::string moment_text(Moment moment) {
  const std::chrono::sys_seconds at{std::chrono::seconds(std::llround(moment))};
  const auto day = std::chrono::floor<std::chrono::days>(at);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss time(at - day);
  return fmt::format("{}-{:02}-{:02} {:02}:{:02} UTC", int(date.year()), unsigned(date.month()),
                     unsigned(date.day()), time.hours().count(), time.minutes().count());
}

Moment moment_in(std::string_view option, std::string_view text) {
  const auto written = tables::written_time(text, tables::DateOrder::unknown);
  const auto moment = written ? tables::moment_of(written->text) : std::nullopt;
  if (moment && moment->zoned) return double(moment->nanoseconds) / 1e9;
  throw base::Error(base::Fault::usage, fmt::format("{} {}: must be a time with its zone, such as "
                                                    "2026-12-24T02:00+01:00",
                                                    option, base::shown(text)));
}

}  // namespace parajoule::plan

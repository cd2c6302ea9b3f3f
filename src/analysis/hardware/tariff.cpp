#include "analysis/hardware/tariff.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/plain_file.h"
#include "base/tables/moment.h"
#include "base/tables/number.h"
#include "base/text.h"
#include "metering/energy/account.h"
#include "metering/store/file_name.h"

namespace parajoule::hardware {
namespace {

/// Of moments, in seconds.
constexpr double rounding = 1e-3;

/// The number in `0.31`, `0,31` or `$0.31`; none for the name of a file.
std::optional<double> constant_in(Tariff::Of of, const std::string& words,
                                  tables::DecimalMark stated) {
  using enum tables::DecimalMark;
  char* end = nullptr;
  const double plain = std::strtod(words.c_str(), &end);  // also `nan`, which is to be refused
  if (!words.empty() && end == words.c_str() + words.size()) return plain;
  const auto one = tables::written_number(words, stated == unknown ? comma : stated, "");
  const auto other = tables::written_number(words, stated == unknown ? point : stated, "");
  if (one && other && one != other)
    throw base::Error(base::Fault::usage, fmt::format("{} {}: may be {} or {}; write one of these",
                                                      option_of(of), words, *one, *other));
  return tables::number_of(one.value_or(other.value_or("")));
}

/// What a node drew between two moments of a record; measured, or if nothing was, modelled.
double joules_in(const run::Run& run, const energy::Span& span) {
  const run::Cost cost = run.cost_of(span);
  return (cost.measured.value > 0 ? cost.measured : cost.modelled).value;
}

}  // namespace

std::string_view option_of(Tariff::Of of) {
  return of == Tariff::Of::carbon ? "--carbon" : "--price";
}

std::optional<Tariff> TariffOptions::read(Tariff::Of of, const tables::Notation& notation) const {
  if (words(of).empty()) return {};
  tables::Notation own = notation;
  if (const std::string& columns = of == Tariff::Of::price ? price_columns : carbon_columns;
      !columns.empty())
    own.columns = columns;
  return Tariff::told(of, words(of), own);
}

Tariff Tariff::told(Of of, const std::string& words, const tables::Notation& notation) {
  const std::string_view option = option_of(of);
  if (const auto number = constant_in(of, words, notation.decimal)) {
    if (*number >= 0 && *number < 1e9) return Tariff(*number);
    throw base::Error(base::Fault::usage, fmt::format("{} {}: must be {}", option, words,
                                                      *number >= 1e9 ? "below 1e9" : "at least 0"));
  }
  std::error_code failed;
  if (!std::filesystem::exists(words, failed))
    throw base::Error(base::Fault::usage, fmt::format("{} {}: is neither a number nor a file",
                                                      option, base::shown(words)));
  constexpr std::size_t most_bytes = 1 << 28;
  return in_table(of, base::plain_text(words, most_bytes),
                  std::filesystem::path(words).filename().string(), notation);
}

Tariff::Tariff(std::vector<Slot> slots, std::string currency)
    : slots_(std::move(slots)), before_(1), currency_(std::move(currency)) {
  for (const Slot& slot : slots_) {
    const double length = slot.end - slot.begin;
    before_.push_back({before_.back().area + length * slot.value, before_.back().seconds + length});
  }
}

std::optional<double> Tariff::mean(Moment begin, Moment end) const {
  if (always_) return always_;
  const auto from = std::ranges::upper_bound(slots_, begin, {}, &Slot::end);
  const auto until = std::ranges::lower_bound(slots_, end, {}, &Slot::begin);
  if (from >= until) return {};
  const auto first = std::size_t(from - slots_.begin());
  const auto last = std::size_t(until - slots_.begin()) - 1;
  Sum sum;
  const auto add_part = [&](const Slot& slot) {
    const double part = std::min(end, slot.end) - std::max(begin, slot.begin);
    sum = {sum.area + part * slot.value, sum.seconds + part};
  };
  if (first < last) {
    sum = {before_[last].area - before_[first + 1].area,
           before_[last].seconds - before_[first + 1].seconds};
    add_part(slots_[last]);
  }
  add_part(slots_[first]);
  if (sum.seconds <= 0 || sum.seconds < end - begin - rounding) return {};
  return double(sum.area / sum.seconds);
}

std::vector<Moment> Tariff::changes(Moment after, Moment until) const {
  std::vector<Moment> moments;
  for (const Slot& slot : slots_)
    for (const Moment at : {slot.begin, slot.end})
      if (at > (moments.empty() ? after : moments.back()) + rounding && at < until - rounding)
        moments.push_back(at);
  return moments;
}

std::string Tariff::coverage_text(Moment from) const {
  std::string text = fmt::format("covers {} to {}", moment_text(first()), moment_text(last()));
  const auto before_gap =
      std::ranges::adjacent_find(slots_, [&](const Slot& one, const Slot& next) {
        return next.begin > std::max(from, one.end + rounding);
      });
  if (before_gap == slots_.end()) return text;
  return fmt::format("{} with a gap from {} to {}", text, moment_text(before_gap->end),
                     moment_text(std::next(before_gap)->begin));
}

std::optional<double> mean_over(const Tariff& tariff, const run::Run& run) {
  if (tariff.always()) return tariff.always();
  const double start = store::seconds_of_utc(run.header.started_utc);
  const auto [first, last] = run::span_of_readings(run.nodes).value_or(run.whole.span);
  std::vector<Moment> edges = tariff.changes(start + first.count(), start + last.count());
  edges.push_back(start + last.count());
  double sum = 0, all = 0;
  Moment begin = start + first.count();
  for (const Moment end : edges) {
    const auto value = tariff.mean(begin, end);
    if (!value) return {};
    const double joules =
        end > begin ? joules_in(run, {base::Seconds(begin - start), base::Seconds(end - start)})
                    : 0;
    sum += joules * *value;
    all += joules;
    begin = end;
  }
  return all > 0 ? std::optional(sum / all) : std::nullopt;
}

std::optional<double> factor_of(Tariff::Of of, const TariffOptions& options,
                                const tables::Notation& notation, const run::Run* run) {
  const auto tariff = options.read(of, notation);
  if (!tariff) return {};
  if (tariff->always() || !run) return tariff->always();
  if (const auto mean = mean_over(*tariff, *run)) return mean;
  throw base::Error(
      base::Fault::input,
      fmt::format("{} {}: {}, which is not all of the run", option_of(of), options.words(of),
                  tariff->coverage_text(store::seconds_of_utc(run->header.started_utc))));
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

}  // namespace parajoule::hardware

#pragma once

// What a kilowatt hour costs, in money or in grams of CO2: always the same, or by the hour.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/run/run.h"
#include "base/tables/notation.h"

namespace parajoule::hardware {

/// Seconds since 1970.
using Moment = double;

class Tariff {
 public:
  enum class Of : std::uint8_t { carbon, price };

  struct Slot {
    Moment begin;
    Moment end;
    double value;
  };

  explicit Tariff(double always) : always_(always) {}

  /// A number, or the name of a table (docs/tables.md). Throws Error{usage} or Error{input}.
  static Tariff told(Of of, const std::string& words, const tables::Notation& notation = {});
  static Tariff in_table(Of of, std::string_view bytes, const std::string& name,
                         const tables::Notation& notation = {});

  /// Whether it is the same at all times.
  std::optional<double> always() const { return always_; }

  /// Of a kilowatt hour that is drawn evenly; none if the table does not cover the time.
  std::optional<double> mean(Moment begin, Moment end) const;

  /// The moments within (after, until) at which it changes.
  std::vector<Moment> changes(Moment after, Moment until) const;

  /// Returns `covers A to B`, with the first gap that ends after `from`. It needs a table.
  std::string coverage_text(Moment from) const;

  Moment first() const { return slots_.front().begin; }
  Moment last() const { return slots_.back().end; }
  const std::string& currency() const { return currency_; }  ///< EUR; empty: not told
  /// `the column 'Price' of prices.csv`; empty unless it is a table.
  const std::string& origin() const { return origin_; }

 private:
  /// The integral over some slots, and their length.
  struct Sum {
    long double area = 0, seconds = 0;
  };
  /// The slots are in order, and do not overlap.
  Tariff(std::vector<Slot> slots, std::string currency);

  std::optional<double> always_;
  std::vector<Slot> slots_;
  std::vector<Sum> before_;  ///< for each slot, all earlier ones
  std::string currency_, origin_;
};

/// `--carbon` or `--price`.
std::string_view option_of(Tariff::Of of);

/// The options that `plan` and `measure` share.
struct TariffOptions {
  std::string price = {}, carbon = {};                  ///< a number or a file
  std::string price_columns = {}, carbon_columns = {};  ///< each replaces `--columns` for its table

  const std::string& words(Tariff::Of of) const { return of == Tariff::Of::price ? price : carbon; }
  /// The tariff, if its option was given. Throws as `Tariff::told`.
  std::optional<Tariff> read(Tariff::Of of, const tables::Notation& notation) const;
};

/// The mean over a run that is over, each hour with the energy it took. None if the table does not
/// cover the run, or it has no energy.
std::optional<double> mean_over(const Tariff& tariff, const run::Run& run);

/// What a kilowatt hour of a run costs by the words of `--carbon` or `--price`; none without words.
/// Without a run, only what is the same at all times. Throws as `Tariff::told`, and Error{input}
/// for a table that does not cover the run.
std::optional<double> factor_of(Tariff::Of of, const TariffOptions& options,
                                const tables::Notation& notation, const run::Run* run = nullptr);

/// When a run that takes `seconds`, begins at `earliest` or later and ends by `latest_end` costs
/// least. None if the table does not cover a single such time.
struct Start {
  Moment at;
  double mean;                         ///< of a kilowatt hour
  std::optional<double> at_once = {};  ///< the same if it begins at `earliest`
};
std::optional<Start> cheapest_start(const Tariff& tariff, double seconds, Moment earliest,
                                    Moment latest_end);

/// 2026-12-24 02:00 UTC
std::string moment_text(Moment moment);

/// `2026-12-24T02:00+01:00`, with its time zone. Throws Error{usage} that names the option.
Moment moment_in(std::string_view option, std::string_view text);

}  // namespace parajoule::hardware

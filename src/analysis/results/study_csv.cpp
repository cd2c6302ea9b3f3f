#include "analysis/results/study_csv.h"

#include <algorithm>
#include <cmath>
#include <map>

#include <fmt/format.h>

#include "analysis/statistics/decimal.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "base/tables/head.h"
#include "base/tables/lines.h"
#include "base/tables/text.h"

namespace parajoule::results {
namespace {

namespace runs_columns {
using enum tables::Holds;
constexpr tables::Column all[] = {{"series"},
                                  {"label"},
                                  {"hardware"},
                                  {"source"},
                                  {"seed"},
                                  {"gpus", number},
                                  {"devices", number},
                                  {"devices_per_node", number},
                                  {"local_batch_size", number},
                                  {"global_batch_size", number},
                                  {"dataset_samples", number},
                                  {"epochs", number},
                                  {"repeats", number},
                                  {"top1_error_percent*", number, "%"},
                                  {"bias_relative", number, "1"},
                                  {"energy_kwh*", number, "kWh"},
                                  {"node_energy_kwh*", number, "kWh"},
                                  {"device_hours*", number, "h"}};
}  // namespace runs_columns

struct Line {
  std::size_t number;
  std::vector<std::string_view> fields = {};
};

class Row {
 public:
  Row(const std::map<std::string, std::size_t>& columns, const Line& line, FromCsv& told,
      const std::string& name)
      : columns_(columns),
        line_(line),
        told_(told),
        place_(fmt::format("{} line {}", name, line.number)) {}

  const std::string& place() const { return place_; }

  std::string text(const std::string& column) const {
    const auto found = columns_.find(column);
    if (found == columns_.end() || found->second >= line_.fields.size()) return {};
    return tables::unquoted(line_.fields[found->second]);
  }

  std::optional<statistics::Decimal> number(const std::string& column) {
    const std::string given = text(column);
    if (given.empty()) return {};
    const auto number = statistics::decimal_of(given);
    if (number && (number->value == 0 || sensible(std::fabs(number->value)))) return number;
    told_.missing.push_back(fmt::format("{}: {} '{}' is not {}", place_, column, given,
                                        number ? "a possible value" : "a number"));
    return {};
  }

  std::optional<double> value(const std::string& column) {
    const auto found = number(column);
    return found ? std::optional(found->value) : std::nullopt;
  }

  /// A number that only makes sense above zero.
  std::optional<double> positive(const std::string& column) {
    const auto found = value(column);
    if (!found || *found > 0) return found;
    told_.missing.push_back(
        fmt::format("{}: {} is {}: ignored, because it must be above 0", place_, column, *found));
    return {};
  }

  /// Of things that are not divided.
  int count(const std::string& column) {
    const auto found = positive(column);
    if (!found) return 0;
    if (*found <= most_counted && *found == std::floor(*found)) return int(*found);
    told_.missing.push_back(
        fmt::format("{}: {} is {}: ignored, because it must be a whole number up to {}", place_,
                    column, *found, most_counted));
    return 0;
  }

  std::optional<Measured> measured(const std::string& column, int repeats) {
    const auto mean = number(column);
    if (!mean) return {};
    Measured result{.mean = mean->value, .half_unit = mean->half_unit, .deviation = {}};
    const auto population = positive(column + "_std"), sample = positive(column + "_sample_std");
    if (repeats < 2) return result;
    if (sample)
      result.deviation = sample;
    else if (population)
      result.deviation = statistics::sample_from_population(*population, repeats);
    return result;
  }

 private:
  static constexpr int most_counted = 1'000'000'000;
  static bool sensible(double size) { return size > 1e-30 && size < 1e18; }

  const std::map<std::string, std::size_t>& columns_;
  const Line& line_;
  FromCsv& told_;
  std::string place_;
};

Point point_of(Row row, FromCsv& told) {
  Point point{.series = row.text("series"), .hardware = row.text("hardware")};
  if (const std::string label = row.text("label"); !label.empty()) point.label = label;
  point.devices = row.count("gpus");
  point.gpus = point.devices > 0;
  if (point.devices == 0) point.devices = row.count("devices");
  point.devices_per_node = row.positive("devices_per_node");
  point.local_batch = row.positive("local_batch_size");
  point.global_batch = row.positive("global_batch_size");
  point.data_set = row.positive("dataset_samples");
  point.epochs = row.positive("epochs");
  point.repeats = std::max(1, row.count("repeats"));
  if (point.data_set && point.epochs) point.samples = *point.data_set * *point.epochs;
  if (point.samples && point.local_batch) point.passes = *point.samples / *point.local_batch;
  point.energy_kwh = row.measured("energy_kwh", point.repeats);
  point.device_hours = row.measured("device_hours", point.repeats);
  point.whole_kwh = row.measured("node_energy_kwh", point.repeats);
  point.error = row.measured("top1_error_percent", point.repeats);
  if (point.error && (point.error->mean < 0 || point.error->mean > 100)) {
    told.missing.push_back(
        fmt::format("{}: top1_error_percent is {}: ignored, because it must be from 0 to 100",
                    row.place(), point.error->mean));
    point.error.reset();
  }
  point.error_name = point.error ? "top-1 error, %" : "";
  point.bias = row.positive("bias_relative");
  if (const std::string seed = row.text("seed"); !seed.empty()) point.seeds = {seed};
  point.on_processors = point.hardware.ends_with(" processors");
  point.behind = {row.place()};
  const auto drop = [&](std::optional<Measured>& number, std::string_view what) {
    if (number && number->mean > 0) return;
    told.missing.push_back(number
                               ? fmt::format("{0}: {2} is {1}: ignored, because it must be above 0",
                                             row.place(), number->mean, what)
                               : fmt::format("{}: no {}", row.place(), what));
    number.reset();
  };
  if (point.whole_kwh && !(point.whole_kwh->mean > 0)) point.whole_kwh.reset();
  drop(point.energy_kwh, "energy_kwh");
  drop(point.device_hours, "device_hours");
  if (point.devices == 0)
    told.missing.push_back(row.place() + ": the number of devices is missing");
  return point;
}

/// The columns that a head line lacks, as "no column 'series'"; empty: none.
std::string lacking(std::string_view head) {
  std::vector<std::string_view> names;
  tables::split(head, ',', names);
  const auto has = [&](std::string_view name) { return tables::column(names, name).has_value(); };
  for (const char* needed : {"series", "device_hours"})
    if (!has(needed)) return fmt::format("it has no column '{}'", needed);
  return has("gpus") || has("devices") ? "" : "it has no column 'gpus' or 'devices'";
}

bool names_columns(std::string_view head) { return lacking(head).empty(); }

/// `text` is no table of runs: its first line says what is missing.
[[noreturn]] void refuse_table(std::string_view text, const std::string& name) {
  tables::Layout any = runs_layout;
  any.is_head = [](std::string_view) { return true; };
  const auto first = tables::head_of(text, any);
  throw base::Error(
      base::Fault::input,
      fmt::format("'{}' is not a CSV file of runs: {}; docs/report.md lists the columns", name,
                  first ? lacking(first->names) : "it is empty"));
}

/// The places of the columns; of two with one name the first.
std::map<std::string, std::size_t> places_in(const Line& head, const std::string& name,
                                             FromCsv& told) {
  std::map<std::string, std::size_t> places;
  for (std::size_t i = 0; i < head.fields.size(); ++i) {
    const std::string column(head.fields[i]);
    if (!places.emplace(column, i).second && !column.empty())
      told.missing.push_back(
          fmt::format("{} line {}: the column '{}' is there twice; the first one is used", name,
                      head.number, column));
  }
  return places;
}

}  // namespace

constinit const tables::Layout runs_layout{.columns = runs_columns::all, .is_head = names_columns};

FromCsv read_csv(std::string_view bytes, const std::string& file,
                 const tables::Notation& notation) {
  const tables::Text text(
      bytes, file, [](std::string_view sheet) { return tables::is_table(sheet, runs_layout); });
  const std::string name = text.place(file);
  const auto table = tables::clean(text.view(), runs_layout, text.notation(notation), name);
  if (!table) refuse_table(text.view(), name);
  FromCsv result;
  for (const tables::Passed& line : table->passed)
    result.missing.push_back(fmt::format("{} line {}: {}", name, line.line, line.why));
  tables::Lines lines(table->text);
  std::string_view row;
  lines.next(row);
  Line head{.number = lines.number()}, line = head;
  tables::split(row, ',', head.fields);
  const auto places = places_in(head, name, result);
  while (lines.next(row)) {
    line.number = lines.number();
    tables::split(row, ',', line.fields);
    if (line.fields.size() > head.fields.size())
      result.missing.push_back(
          fmt::format("{} line {}: skipped, because it has {} fields instead of {}", name,
                      line.number, line.fields.size(), head.fields.size()));
    else
      result.rows.push_back(point_of({places, line, result, name}, result));
  }
  if (result.rows.empty() && result.missing.empty())
    result.missing.push_back(fmt::format("{}: has column names but no rows", name));
  return result;
}

FromCsv read_csv(const std::filesystem::path& file, const tables::Notation& notation) {
  constexpr std::size_t most_bytes = 1 << 30;
  return read_csv(base::plain_text(file, most_bytes), file.filename().string(), notation);
}

}  // namespace parajoule::results

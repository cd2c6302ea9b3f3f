#include "analysis/importers/nvidia_smi_columns.h"

#include <algorithm>
#include <cmath>
#include <initializer_list>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "analysis/importers/readers.h"
#include "base/error.h"
#include "base/tables/digits.h"
#include "base/text.h"

namespace parajoule::importers {
namespace nvidia_smi {
namespace {

constexpr Role roles[] = {
    {"power.draw", store::Quantity::power, "watts", "W", 1},
    {"power.draw.average", store::Quantity::power, "watts", "W", 1},
    {"power.draw.instant", store::Quantity::power, "watts", "W", 1},
    {"temperature.gpu", store::Quantity::temperature, "celsius", "", 1},
    {"utilization.gpu", store::Quantity::utilisation, "fraction", "%", 0.01},
    {"memory.used", store::Quantity::memory, "bytes", "MiB", 1024.0 * 1024},
    {"clocks.sm", store::Quantity::clock, "hertz", "MHz", 1e6},
    {"clocks.current.sm", store::Quantity::clock, "hertz", "MHz", 1e6},
};

using Names = std::vector<std::string_view>;

std::optional<std::size_t> first_column(const Names& head,
                                        std::initializer_list<std::string_view> names) {
  for (const std::string_view name : names)
    if (const auto place = column(head, name)) return place;
  return {};
}

/// Whether rows end with a power as nvidia-smi writes it, `312.40`, so that one with `31` is torn.
/// A spreadsheet would have dropped the last zero, and write whole watts without decimals.
bool end_with_decimals(Lines rows) {
  constexpr std::size_t most_rows = 1000;
  std::size_t count = 0, whole = 0;
  bool keeps_zeros = false;
  for (std::string_view row; count < most_rows && rows.next(row); ++count) {
    std::string_view cell = row.substr(row.rfind(',') + 1);
    if (cell.ends_with(" W")) cell.remove_suffix(2);
    if (lacks_decimals(cell)) ++whole;
    keeps_zeros = keeps_zeros ||
                  (cell.ends_with('0') && cell.size() > 3 && cell.rfind('.') == cell.size() - 3);
  }
  return keeps_zeros && 10 * whole <= count;
}

// Column names of scripts that call nvidia-smi with `noheader` and write a header of their own.

std::optional<std::size_t> numbering_column(const Names& head) {
  return first_column(head, {"gpu_index", "gpu_idx", "gpu_id"});
}

/// A column such as `power_w`. It needs a column of GPUs beside it: wall meters use such names too.
std::optional<std::size_t> renamed_power(const Names& head) {
  if (!column(head, "timestamp") || (!numbering_column(head) && !column(head, "gpu"))) return {};
  return first_column(head,
                      {"gpu_power_w", "power_draw_w", "power_draw", "power_w", "power_watts"});
}

/// A column such as `gpu_id`. `gpu` may also be a model or a load, so the first of `rows` have to
/// repeat a cycle of different values in it.
std::optional<std::size_t> renamed_index(const Names& head, Lines rows) {
  if (const auto place = numbering_column(head)) return place;
  const auto place = column(head, "gpu");
  if (!place) return {};
  constexpr std::size_t most_rows = 64;
  std::vector<std::string_view> cells, values;
  for (std::string_view row; values.size() < most_rows && rows.next(row);) {
    split(row, ',', cells);
    if (cells.size() == head.size() && cells[*place] != "gpu") values.push_back(cells[*place]);
  }
  const std::size_t cycle = std::set<std::string_view>(values.begin(), values.end()).size();
  if (cycle < 2 || values.size() < 2 * cycle) return {};
  const bool repeats =
      std::equal(values.begin() + std::ptrdiff_t(cycle), values.end(), values.begin());
  return repeats ? place : std::nullopt;
}

bool is_power(const KeptColumn& kept) { return kept.role->quantity == store::Quantity::power; }

std::string ignored_names(const Names& head, const Columns& columns) {
  const std::optional<std::size_t> used[] = {columns.time,         columns.key,    columns.index,
                                             columns.name,         columns.driver, columns.host,
                                             columns.default_limit};
  std::string names;
  for (std::size_t i = 0; i < head.size(); ++i)
    if (std::ranges::count(used, std::optional(i)) == 0 &&
        !std::ranges::contains(columns.limits, i) &&
        !std::ranges::contains(columns.kept, i, &KeptColumn::place))
      names.append(names.empty() ? "" : ", ").append(head[i]);
  return names;
}

}  // namespace

ShortDecimal short_decimal(std::string_view text) {
  constexpr std::size_t longest = 10;  // so that the scale is at most that of nanoseconds
  if (text.empty() || text.size() > longest || text.front() == '.') return {};
  ShortDecimal number{.digits = 0, .scale = 1};
  bool is_fraction = false;
  for (const char sign : text)
    if (tables::is_digit(sign)) {
      number.digits = (10 * number.digits) + (sign - '0');
      if (is_fraction) number.scale *= 10;
    } else if (sign != '.' || std::exchange(is_fraction, true)) {
      return {};
    }
  return number;
}

bool says_nothing(std::string_view cell) {
  return cell.starts_with('[') || cell == "N/A" || cell.empty();
}

bool lacks_decimals(std::string_view cell) {
  return std::ranges::all_of(cell, [](char sign) { return sign == ' ' || tables::is_digit(sign); });
}

double number_in(std::string_view cell, std::string_view unit) {
  // A unit has a letter or three, which a loop compares sooner than memcmp.
  if (std::ranges::ends_with(cell, unit, [](char one, char other) { return one == other; }))
    cell.remove_suffix(unit.size());
  while (cell.ends_with(' ') || cell.ends_with('\t')) cell.remove_suffix(1);
  // Both numbers are exact as doubles, so their quotient is what `number_of` gives.
  if (const auto [digits, scale] = short_decimal(cell); scale > 0)
    return double(digits) / double(scale);
  return number_of(cell).value_or(std::nan(""));
}

Columns::Columns(std::string_view header, Lines rows, const std::string& where)
    : ends_with_decimals(end_with_decimals(rows)) {
  const auto missing = [&](std::string_view field) {
    return base::Error(base::Fault::input,
                       fmt::format("{}: has no column '{}': add it to the query", where, field));
  };
  Names head;
  split(header, ',', head);
  for (std::string_view& cell : head) cell = without_unit(cell);
  count = head.size();
  const auto timestamp = column(head, "timestamp");
  if (!timestamp) throw missing("timestamp");
  time = *timestamp;
  key = first_column(
      head, {"uuid", "gpu_uuid", "pci.bus_id", "gpu_bus_id", "index", "serial", "gpu_serial"});
  is_key_unique = key && (head[*key].ends_with("uuid") || head[*key].ends_with("serial"));
  host = first_column(head, {"hostname", "host", "node", "nodename", "host_name", "node_name"});
  index = column(head, "index");
  if (!index) index = renamed_index(head, rows);
  if (!key) key = index;
  name = first_column(head, {"name", "gpu_name"});
  driver = column(head, "driver_version");
  for (const char* field : {"enforced.power.limit", "power.limit"})
    if (const auto place = column(head, field)) limits.push_back(*place);
  default_limit = column(head, "power.default_limit");
  for (const Role& role : roles)
    if (const auto place = column(head, role.column)) kept.push_back({*place, &role});
  if (const auto place = renamed_power(head); place && std::ranges::none_of(kept, is_power))
    kept.insert(kept.begin(), KeptColumn{*place, &roles[0]});
  if (std::ranges::none_of(kept, is_power)) throw missing("power.draw");
  ignored = ignored_names(head, *this);
}

}  // namespace nvidia_smi

bool is_nvidia_smi(std::string_view head) {
  Lines lines(head);
  std::string_view line;
  std::vector<std::string_view> cells;
  while (lines.next(line)) {
    if (line.contains("--query-gpu")) continue;  // the command, as a shell shows it
    split(line, ',', cells);
    if (nvidia_smi::renamed_power(cells)) return true;
    for (std::string_view cell : cells)
      if (without_unit(cell).starts_with("power.draw")) return true;
  }
  return false;
}

std::string_view latest_nvidia_smi_header(std::string_view text) {
  std::string_view latest;
  for (std::size_t at = text.find("power"); at != std::string_view::npos;) {
    const std::size_t begin = text.rfind('\n', at) + 1;
    const std::size_t end = std::min(text.find('\n', at), text.size());
    if (is_nvidia_smi(text.substr(begin, end - begin))) latest = text.substr(begin, end - begin);
    at = text.find("power", end);
  }
  return latest;
}

}  // namespace parajoule::importers

#pragma once

// The columns that `nvidia-smi --query-gpu` writes, as `nvidia-smi --help-query-gpu` lists them.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/importers/old_run.h"

namespace parajoule::importers::nvidia_smi {

/// What a column tells, if it is one of those we keep.
struct Role {
  std::string_view column;
  store::Quantity quantity;
  std::string_view unit;    ///< of ours
  std::string_view theirs;  ///< behind the numbers
  double factor;
};

struct KeptColumn {
  std::size_t place;
  const Role* role;
};

/// The places of a log's columns.
struct Columns {
  /// `rows` are those below the `header`. Throws Error{input} that begins with `where` if the time
  /// or the power is missing.
  Columns(std::string_view header, Lines rows, const std::string& where);

  std::size_t count = 0, time = 0;
  std::optional<std::size_t> key;  ///< what tells one GPU from another
  bool is_key_unique = false;      ///< Boards of different nodes have different keys.
  std::optional<std::size_t> index, name, driver, host, default_limit;
  std::vector<std::size_t> limits;  ///< of the power; laptops give only the enforced one
  std::vector<KeptColumn> kept;     ///< The first is the power that counts.
  std::string ignored;              ///< the names of all others
  bool ends_with_decimals;          ///< A last cell without decimals is then cut off.
};

/// A number such as `312.40`, as 31240 / 100. Nearly all cells of a log have this form.
struct ShortDecimal {
  std::int64_t digits = 0;
  std::int64_t scale = 0;  ///< 0 if the text has another form
};
ShortDecimal short_decimal(std::string_view text);

bool says_nothing(std::string_view cell);
bool lacks_decimals(std::string_view cell);
/// The number of a cell, in which `unit` may follow it; NaN if there is none. GCC would return an
/// optional number through memory, which stalls the processor at every cell.
double number_in(std::string_view cell, std::string_view unit);

}  // namespace parajoule::importers::nvidia_smi

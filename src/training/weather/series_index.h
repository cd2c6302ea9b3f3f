#pragma once

// What a folder of prepared weather says of itself, as text: `series.json`. docs/inside-formats.md
// describes it.

#include <string>
#include <string_view>
#include <vector>

#include "training/weather/series.h"

namespace parajoule::weather {

constexpr std::string_view series_index_name = "series.json";

struct SeriesIndex {
  /// Holds states one after the other, `state_bytes` apart, values as float32, little-endian, in
  /// the unit of their variable; a missing one is no number.
  struct File {
    std::string path;          ///< from the folder of the index
    std::int64_t bytes = 0;    ///< its size when the index was written
    std::string changed = {};  ///< and when it had last been changed; empty: may be any time
  };
  /// States without a gap between them.
  struct Run {
    Period period = Period::training;
    std::size_t file = 0;
    std::int64_t offset = 0;  ///< of the first state in the file, in bytes
    std::int64_t step = 0;    ///< of the first state: intervals since `begin`
    std::int64_t states = 0;
  };

  std::chrono::sys_seconds begin = {};
  Interval interval = {};
  std::vector<Variable> variables = {};
  std::vector<double> latitudes = {};
  std::vector<double> longitudes = {};
  std::int64_t state_bytes = 0;
  std::vector<std::int64_t> planes =
      {};  ///< where each variable's values (H,W) begin within a state
  std::vector<File> files = {};
  std::vector<Run> runs = {};  ///< ascending by step
};

std::string written(const SeriesIndex& index);

/// Throws Error{input} that says what is wrong, without the file's name. What it gives holds
/// together: no run leaves its file, no plane its state.
SeriesIndex series_index(std::string_view text);

}  // namespace parajoule::weather

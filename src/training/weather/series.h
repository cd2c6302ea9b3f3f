#pragma once

// Weather as training reads it: states of the atmosphere at equally spaced times, normalised.

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/shape.h"

namespace parajoule::weather {

/// One channel of a state.
struct Variable {
  std::string name;      ///< z500
  std::string unit;      ///< of `mean` and `deviation`, as the source wrote it; empty: not told
  double mean = 0;       ///< over the cells and states of the training period
  double deviation = 1;  ///< the same; never 0
};

/// What all states of a series share, and all periods of one data set. Arrays are (C,H,W).
struct Grid {
  std::vector<Variable> variables;  ///< C
  std::vector<double> latitudes;    ///< H, degrees north, from north to south
  std::vector<double> longitudes;   ///< W, degrees east, eastward, each next one larger
  std::vector<float> mask;          ///< 1 where a cell has values, 0 where it never has
  std::vector<float> climatology;   ///< mean state of the training period, normalised; 0 if masked

  base::Shape shape() const {
    return {std::int64_t(variables.size()), std::int64_t(latitudes.size()),
            std::int64_t(longitudes.size())};
  }
};

/// The time from one state to the next.
struct Interval {
  int months = 0;                ///< of the calendar; 0: it is `span`
  std::chrono::seconds span{0};  ///< 6 h
  /// What `steps` of them are: "6 h", "10 days", "3 months".
  std::string text(std::int64_t steps = 1) const;
  bool operator==(const Interval&) const = default;
};

/// When the states of a series are, one after the other.
struct Times {
  Interval interval;
  std::vector<std::int64_t> steps;              ///< how many intervals after a common begin
  std::vector<std::chrono::sys_seconds> times;  ///< UTC
};

/// The parts of a data set: what is learnt from, what is judged on, and what is left for the end.
enum class Period { training, validation, test };

/// States without gaps of their own: one that lacks a value where others have one is not among
/// them. Reading is const and may be done by many threads at once.
class Series {
 public:
  Series(Grid grid, Times times);
  virtual ~Series() = default;

  const Grid& grid() const { return grid_; }
  const Times& times() const { return times_; }
  base::Shape shape() const { return grid_.shape(); }
  std::int64_t size() const { return std::int64_t(times_.steps.size()); }

  /// Every state that the next `steps` follow without a gap: what a forecast of so many steps can
  /// begin with and be judged on. Ascending. starts(1) are the valid pairs.
  std::vector<std::int64_t> starts(std::int64_t steps) const;

  /// The same, at least one. Throws Error{usage} that says how many steps there are in a row.
  std::vector<std::int64_t> cases(std::int64_t steps) const;

  /// Writes state `index`, shape().count() floats (C,H,W), to `out`: (value - mean) / deviation,
  /// and 0 where masked. Throws Error{input} that names the file if it is not what it was when the
  /// series was opened, Error{environment} if the machine cannot read it.
  virtual void read(std::int64_t index, std::span<float> out) const = 0;

 private:
  Grid grid_;
  Times times_;
};

/// A series in memory. `states` (N,C,H,W) are normalised.
std::unique_ptr<Series> series_of(Grid grid, Times times, std::vector<float> states);

/// What `parajoule data prepare weather` wrote to `folder`; a period may be empty. Throws
/// Error{input} if there is no such thing or its files have changed since.
std::unique_ptr<Series> open_series(const std::filesystem::path& folder, Period period);

}  // namespace parajoule::weather

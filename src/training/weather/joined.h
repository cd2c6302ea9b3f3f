#pragma once

// Variables of many files on one grid at one sequence of times.

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/shape.h"
#include "training/weather/axes.h"
#include "training/weather/field.h"

namespace parajoule::weather {

/// What is taken of the files, and what it is called here.
struct Taken {
  /// "z500 t850 u=U500storm.u": these in this order, the last under a name of its own; empty: all.
  std::string variables;
  /// Rows and columns are cut to a multiple of this: the southernmost and the easternmost go.
  std::int64_t multiple = 1;
};

class Joined {
 public:
  /// Variables of one name are one variable, if they are of different times; of the same times,
  /// they are called by their files: "Ustorm.u". Throws Error{input} that names the file that does
  /// not fit, Error{usage} for `taken`.
  Joined(Fields fields, const Taken& taken);

  const std::vector<Variable>& variables() const { return variables_; }  ///< names and units
  const std::vector<double>& latitudes() const { return latitudes_; }
  const std::vector<double>& longitudes() const { return longitudes_; }
  const Timeline& timeline() const { return timeline_; }
  base::Shape shape() const {
    return {std::int64_t(variables_.size()), std::int64_t(latitudes_.size()),
            std::int64_t(longitudes_.size())};
  }
  /// Where the files' own statistics of a variable stand, if they have any.
  std::optional<std::size_t> channel(std::size_t variable) const;
  /// How many such places there are, taken or not.
  std::size_t channels() const;
  /// One line for each thing that was left out.
  const std::vector<std::string>& remarks() const { return remarks_; }

  /// Writes one variable at one step, (H,W), to `out`, and what is missing as no number: also all
  /// of it. Gives how many are marked as missing; those of a missing step are not counted.
  std::int64_t read(std::int64_t step, std::size_t variable, std::span<float> out);

  /// Whether any file has this variable at this step.
  bool has(std::int64_t step, std::size_t variable) const;
  /// Which file that is.
  const std::filesystem::path& file(std::int64_t step, std::size_t variable) const;

  /// Where the values of a step lie already as `read` gives them.
  struct Place {
    std::filesystem::path file;
    std::vector<std::int64_t> planes;  ///< where each variable begins, in bytes
  };
  std::optional<Place> place(std::int64_t step) const;

 private:
  /// One field, and where its rows and columns go.
  struct Source {
    Field* field;
    std::vector<std::size_t> rows;
    std::vector<std::size_t> columns;
    bool in_order;  ///< they stay where they are, possibly fewer
  };
  struct At {
    std::int32_t source = -1;
    std::int32_t time = 0;
  };

  std::vector<std::vector<Field*>> chosen(const Taken& taken);
  void set_grid(const Field& first, const Taken& taken);
  std::int32_t source_of(Field& field);
  void place_times(std::span<Field* const> fields);

  Fields fields_;
  std::vector<Variable> variables_;
  std::vector<double> latitudes_;
  std::vector<double> longitudes_;
  Timeline timeline_;
  std::vector<Source> sources_;
  std::vector<std::vector<At>> at_;  // by variable and step
  std::vector<std::string> remarks_;
  std::vector<float> plane_;
};

}  // namespace parajoule::weather

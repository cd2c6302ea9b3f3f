// NetCDF, by the CF conventions 1.10 (cfconventions.org): what a dimension is tell the unit and the
// name of its coordinate, never its place; packed values and missing ones are told by attributes.

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <limits>
#include <numbers>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <netcdf.h>

#include "base/error.h"
#include "base/parse.h"
#include "base/text.h"
#include "training/weather/classic_netcdf.h"
#include "training/weather/field.h"
#include "training/weather/netcdf_file.h"
#include "training/weather/positioned_file.h"
#include "training/weather/time_text.h"

namespace parajoule::weather {

namespace {

// The times that values in a NetCDF file are of: those of a forecast are not the time it began.

// By the CF conventions 1.10 and the layouts that stand on them: the Climate Data Store's files of
// forecasts have `forecast_reference_time` and `forecast_period` as dimensions and `valid_time` on
// both (ECMWF, "GRIB to netCDF conversion on new CDS and ADS systems"); those of cfgrib call them
// `time` and `step`.

/// Numbers of dimensions. A forecast may have two: when it began, and how far ahead it looks.
struct TimeAxes {
  int time = 0;
  std::optional<int> ahead = {};
  int along = 0;  ///< the one of the two that has the field's steps; of the other there is one
};

using std::chrono::seconds;
using std::chrono::sys_seconds;

/// On no other dimension than these.
bool lies_on(const NetcdfFile& file, int variable, const TimeAxes& axes) {
  return std::ranges::all_of(file.dimensions(variable), [&](int dimension) {
    return dimension == axes.time || dimension == axes.ahead;
  });
}

/// The variable with the times of validity, where the dimension itself has others.
std::optional<int> validity(const NetcdfFile& file, const TimeAxes& axes) {
  for (int variable = 0; variable < file.variables(); ++variable) {
    const bool named =
        file.text(variable, "standard_name") == "time" || file.name(variable) == "valid_time";
    if (named && file.is_number(variable) && lies_on(file, variable, axes) &&
        TimeUnit::is_one(file.text(variable, "units")))
      return variable;
  }
  return std::nullopt;
}

/// Of the first place of every other dimension.
std::vector<double> values_along(const NetcdfFile& file, int variable, int along) {
  std::vector<std::size_t> begin, count;
  std::size_t all = 1;
  for (const int dimension : file.dimensions(variable)) {
    begin.push_back(0);
    count.push_back(dimension == along ? file.extent(dimension) : 1);
    all *= count.back();
  }
  std::vector<double> values(all);
  file.read(variable, begin, count, values);
  return values;
}

std::vector<sys_seconds> times(const NetcdfFile& file, const std::vector<double>& values,
                               const std::string& unit, const std::string& calendar) {
  try {
    const TimeUnit read(unit, calendar);
    std::vector<sys_seconds> times;
    for (const double value : values) times.push_back(read.time(value));
    return times;
  } catch (const base::Error& error) {
    file.refuse(error.what());
  }
}

/// The variable that has the places of a dimension.
int coordinate_of(const NetcdfFile& file, int dimension) {
  const std::string name = file.dimension_name(dimension);
  if (const auto variable = file.variable(name)) return *variable;
  file.refuse(fmt::format("its dimension '{}' has no coordinates", base::shown(name)));
}

/// As the dimension's own coordinate has them.
std::vector<sys_seconds> own_times(const NetcdfFile& file, int dimension, const Untold& untold) {
  const std::string name = file.dimension_name(dimension);
  const int variable = coordinate_of(file, dimension);
  const std::string unit = file.text(variable, "units");
  const bool told = TimeUnit::is_one(unit);
  if (!told && untold.time_unit.empty())
    file.refuse(fmt::format(
        "its times '{}' have no unit; set it with --set time_unit='hours since 1996-01-05'",
        base::shown(name)));
  return times(file, file.coordinate(variable), told ? unit : untold.time_unit,
               file.text(variable, "calendar"));
}

/// How far ahead the forecast looks, at each place of its dimension.
std::vector<seconds> periods(const NetcdfFile& file, int dimension) {
  const std::string name = file.dimension_name(dimension);
  const int variable = coordinate_of(file, dimension);
  const std::string unit = file.text(variable, "units");
  if (unit.empty())
    file.refuse(fmt::format("the periods '{}' of its forecasts have no unit", base::shown(name)));
  std::vector<seconds> periods;
  for (const sys_seconds time :
       times(file, file.coordinate(variable), unit + " since 1970-01-01", ""))
    periods.push_back(time.time_since_epoch());
  return periods;
}

/// By the file's own times of validity (CF: standard_name "time"), else by adding up begin and
/// period of the forecast. Throws Error{input} for times that cannot be read.
std::vector<sys_seconds> valid_times(const NetcdfFile& file, const TimeAxes& axes,
                                     const Untold& untold) {
  const int own = coordinate_of(file, axes.time);
  const bool begins = file.text(own, "standard_name") == "forecast_reference_time";
  if (!begins && !axes.ahead) return own_times(file, axes.time, untold);
  if (const auto valid = validity(file, axes); valid && (axes.ahead || *valid != own)) {
    const std::vector<double> values = values_along(file, *valid, axes.along);
    if (values.size() == file.extent(axes.along))
      return times(file, values, file.text(*valid, "units"), file.text(*valid, "calendar"));
  }
  std::vector<sys_seconds> found = own_times(file, axes.time, untold);
  if (!axes.ahead) return found;
  const std::vector<seconds> ahead = periods(file, *axes.ahead);
  if (axes.along == axes.time) {
    for (sys_seconds& time : found) time += ahead.front();
    return found;
  }
  std::vector<sys_seconds> of_one;
  for (const seconds period : ahead) of_one.push_back(found.front() + period);
  return of_one;
}

/// `ahead`: how far a forecast looks. `version`: ERA5 with its last months has each value as
/// `expver` 1 (final) or 5 (preliminary), and marks it as missing in the other (ECMWF, "ERA5: data
/// documentation").
enum class Axis { time, level, latitude, longitude, ahead, version, other };

bool one_of(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::contains(words, word);
}

/// Units decide; names only where there is none.
Axis axis_of(const std::string& name, const std::string& unit, const std::string& standard) {
  const std::string called = base::lower_case(name);
  if (standard == "forecast_period" || called == "forecast_period") return Axis::ahead;
  if (called == "expver") return Axis::version;
  if (TimeUnit::is_one(unit)) return Axis::time;
  if (one_of(unit, {"degrees_north", "degree_north", "degrees_N", "degree_N", "degreeN"}))
    return Axis::latitude;
  if (one_of(unit, {"degrees_east", "degree_east", "degrees_E", "degree_E", "degreeE"}))
    return Axis::longitude;
  if (one_of(unit, {"hPa", "Pa", "millibars", "millibar", "mbar", "mb", "bar"})) return Axis::level;
  if (one_of(called, {"lat", "latitude"})) return Axis::latitude;
  if (one_of(called, {"lon", "longitude"})) return Axis::longitude;
  if (one_of(called, {"level", "lev", "plev", "pressure_level", "isobaricinhpa", "height"}))
    return Axis::level;
  return called.contains("time") ? Axis::time : Axis::other;
}

struct Dimension {
  int id = 0;
  std::size_t extent = 0;
  std::string name;
  std::string unit = {};  ///< of its coordinate
  Axis axis = Axis::other;
  bool has_coordinate = false;
};

Dimension dimension_of(const NetcdfFile& file, int id) {
  Dimension found{.id = id, .name = file.dimension_name(id)};
  found.extent = file.extent(id);
  const std::optional<int> coordinate = file.variable(found.name);
  found.has_coordinate = coordinate && file.dimensions(*coordinate) == std::vector{id};
  if (found.has_coordinate) found.unit = file.text(*coordinate, "units");
  found.axis = axis_of(found.name, found.unit,
                       found.has_coordinate ? file.text(*coordinate, "standard_name") : "");
  return found;
}

/// How stored values become what they mean, and which of them mean nothing.
class Packing {
 public:
  Packing(const NetcdfFile& file, int variable)
      : wraps_at_(file.text(variable, "_Unsigned") == "true" ? file.values_of_type(variable) : 0) {
    const auto numbers = [&](const char* name) {
      std::vector<double> values = file.numbers(variable, name);
      for (double& value : values) value = stored(value, file.is_float32(variable));
      return values;
    };
    const auto first = [](const std::vector<double>& values, double fallback) {
      return values.empty() ? fallback : values[0];
    };
    scale_ = first(file.numbers(variable, "scale_factor"), 1);
    offset_ = first(file.numbers(variable, "add_offset"), 0);
    missing_ = numbers("_FillValue");
    if (missing_.empty())
      for (const double mark : file.unwritten(variable))
        missing_.push_back(stored(mark, file.is_float32(variable)));
    std::ranges::copy(numbers("missing_value"), std::back_inserter(missing_));
    marked_by_nan_ = std::ranges::any_of(missing_, [](double mark) { return std::isnan(mark); });
    const std::vector<double> range = numbers("valid_range");
    least_ = range.size() == 2 ? range[0] : first(numbers("valid_min"), least_);
    most_ = range.size() == 2 ? range[1] : first(numbers("valid_max"), most_);
  }

  /// Gives how many are missing.
  std::int64_t unpack(std::span<const double> stored, std::span<float> out) const {
    std::int64_t missing = 0;
    for (std::size_t i = 0; i < stored.size(); ++i) {
      const double value = stored[i] < 0 ? stored[i] + wraps_at_ : stored[i];
      const bool marked = std::ranges::contains(missing_, value) ||
                          (marked_by_nan_ && std::isnan(value)) || value < least_ || value > most_;
      out[i] = marked ? std::numeric_limits<float>::quiet_NaN() : float(value * scale_ + offset_);
      missing += marked ? 1 : 0;
    }
    return missing;
  }

 private:
  /// An attribute's number as the variable would hold it: 1e20 is another number in float32, and
  /// what is meant as positive may be written as negative.
  double stored(double value, bool in_float32) const {
    if (in_float32) return double(float(value));
    return value < 0 ? value + wraps_at_ : value;
  }

  double wraps_at_;  // what negative values are short of, where they are meant as positive; else 0
  double scale_ = 1;
  double offset_ = 0;
  std::vector<double> missing_;
  bool marked_by_nan_ = false;
  double least_ = -std::numeric_limits<double>::infinity();
  double most_ = std::numeric_limits<double>::infinity();
};

/// Which of a variable's dimensions, in the file's order, is which.
struct Order {
  std::vector<std::size_t> begin;  ///< of what is read, (0 but for time and level)
  std::vector<std::size_t> count;
  std::size_t time = 0;
  bool longitude_first = false;
  /// Where versions of one value stand, and which come first: a later one fills what is missing.
  std::size_t version = 0;
  std::vector<std::size_t> versions = {};
};

/// What is on time, latitude and longitude and cannot be taken.
class Unread final : public Field {
 public:
  using Field::Field;
  std::int64_t read(std::size_t, std::span<float>) override {
    base::ensure(false, "an obstacle is looked at first");
    return 0;
  }
};

class NetcdfField final : public Field {
 public:
  NetcdfField(Facts facts, std::shared_ptr<NetcdfFile> file, int variable, Order order)
      : Field(std::move(facts)),
        file_(std::move(file)),
        variable_(variable),
        order_(std::move(order)),
        packing_(*file_, variable) {}

  std::int64_t read(std::size_t time, std::span<float> out) override {
    order_.begin[order_.time] = time;
    if (order_.versions.empty()) return read_one(out);
    order_.begin[order_.version] = order_.versions.front();
    read_one(out);
    // Of what lacks a value, not all files mark it: xarray may write NaN alone.
    std::int64_t missing =
        std::ranges::count_if(out, [](float value) { return std::isnan(value); });
    std::vector<float> later(missing > 0 ? out.size() : 0);
    for (std::size_t i = 1; i < order_.versions.size() && missing > 0; ++i) {
      order_.begin[order_.version] = order_.versions[i];
      read_one(later);
      for (std::size_t cell = 0; cell < out.size(); ++cell) {
        if (!std::isnan(out[cell]) || std::isnan(later[cell])) continue;
        out[cell] = later[cell];
        --missing;
      }
    }
    return missing;
  }

  void rest() override { file_->close(); }

 private:
  std::int64_t read_one(std::span<float> out) {
    stored_.resize(out.size());
    file_->read(variable_, order_.begin, order_.count, stored_);
    if (order_.longitude_first) turn();
    return packing_.unpack(stored_, out);
  }

  void turn() {
    const std::size_t rows = facts().latitudes.size();
    const std::size_t columns = facts().longitudes.size();
    std::vector<double> turned(stored_.size());
    for (std::size_t column = 0; column < columns; ++column)
      for (std::size_t row = 0; row < rows; ++row)
        turned[row * columns + column] = stored_[column * rows + row];
    stored_.swap(turned);
  }

  std::shared_ptr<NetcdfFile> file_;
  int variable_;
  Order order_;
  Packing packing_;
  std::vector<double> stored_;
};

/// Places from the smallest number to the largest.
std::vector<std::size_t> by_number(const std::vector<double>& numbers) {
  std::vector<std::size_t> places(numbers.size());
  std::iota(places.begin(), places.end(), std::size_t(0));
  std::ranges::sort(places, {}, [&](std::size_t place) { return numbers[place]; });
  return places;
}

/// "500" of 50000 Pa and of 500 hPa.
std::string level_name(double value, const std::string& unit) {
  return fmt::format("{}", unit == "Pa" ? value / 100 : value);
}

/// How a variable lies in its file.
struct Lie {
  std::vector<Dimension> dimensions;
  std::array<std::optional<std::size_t>, 6> place;  ///< of each axis among them
  Order order;
  std::string obstacle;  ///< why it cannot be read

  std::optional<std::size_t> of(Axis axis) const { return place[std::size_t(axis)]; }
  std::size_t extent(Axis axis) const { return of(axis) ? dimensions[*of(axis)].extent : 1; }
};

Lie lie_of(const NetcdfFile& file, int variable) {
  Lie lie;
  const std::string path = file.path().string();
  for (const int id : file.dimensions(variable)) {
    const Dimension& one = lie.dimensions.emplace_back(dimension_of(file, id));
    const bool known = one.axis != Axis::other && one.has_coordinate && !lie.of(one.axis);
    if (known) lie.place[std::size_t(one.axis)] = lie.order.count.size();
    if (!known && one.extent != 1)
      lie.obstacle =
          fmt::format("it has {} values of '{}' at each place; choose one: ncks -d {},0 {} NEW.nc",
                      one.extent, base::shown(one.name), base::shown(one.name), path);
    const bool plane = one.axis == Axis::latitude || one.axis == Axis::longitude;
    lie.order.count.push_back(known && plane ? one.extent : 1);
  }
  if (lie.extent(Axis::time) > 1 && lie.extent(Axis::ahead) > 1)
    lie.obstacle = fmt::format(
        "it has {} forecasts of {} steps each; choose one of the steps: ncks -d {},0 {} NEW.nc",
        lie.extent(Axis::time), lie.extent(Axis::ahead),
        base::shown(lie.dimensions[*lie.of(Axis::ahead)].name), path);
  lie.order.begin.resize(lie.order.count.size());
  return lie;
}

std::vector<double> coordinate(const NetcdfFile& file, const Dimension& dimension) {
  std::vector<double> values = file.coordinate(*file.variable(dimension.name));
  if (dimension.unit.starts_with("rad"))
    for (double& value : values) value *= 180 / std::numbers::pi;
  return values;
}

/// Which of the dimensions with a time are the field's, and its times.
std::vector<std::chrono::sys_seconds> times_of(const NetcdfFile& file, Lie& lie,
                                               const Untold& untold) {
  const std::size_t time = *lie.of(Axis::time);
  TimeAxes axes{.time = lie.dimensions[time].id, .ahead = {}, .along = lie.dimensions[time].id};
  lie.order.time = time;
  if (const auto ahead = lie.of(Axis::ahead)) {
    axes.ahead = lie.dimensions[*ahead].id;
    if (lie.extent(Axis::ahead) > 1) {
      lie.order.time = *ahead;
      axes.along = *axes.ahead;
    }
  }
  return valid_times(file, axes, untold);
}

/// The fields of one variable, one for each level; none if it is on no time, latitude or longitude.
void add_fields(Fields& to, const std::shared_ptr<NetcdfFile>& file, int variable,
                const Untold& untold) {
  Lie lie = lie_of(*file, variable);
  const auto latitude = lie.of(Axis::latitude), longitude = lie.of(Axis::longitude);
  if (!lie.of(Axis::time) || !latitude || !longitude || !file->is_number(variable)) return;
  Field::Facts facts{.file = file->path(),
                     .name = file->name(variable),
                     .level = {},
                     .unit = {},
                     .times = {},
                     .latitudes = {},
                     .longitudes = {},
                     .obstacle = lie.obstacle};
  if (!lie.obstacle.empty()) {
    to.push_back(std::make_unique<Unread>(std::move(facts)));
    return;
  }
  lie.order.longitude_first = *longitude < *latitude;
  if (lie.extent(Axis::version) > 1) {
    lie.order.version = *lie.of(Axis::version);
    lie.order.versions = by_number(coordinate(*file, lie.dimensions[lie.order.version]));
  }
  facts.unit = file->text(variable, "units");
  facts.times = times_of(*file, lie, untold);
  facts.latitudes = coordinate(*file, lie.dimensions[*latitude]);
  facts.longitudes = coordinate(*file, lie.dimensions[*longitude]);
  const auto level = lie.of(Axis::level);
  const std::vector<double> levels =
      level ? coordinate(*file, lie.dimensions[*level]) : std::vector<double>{0};
  for (std::size_t i = 0; i < levels.size(); ++i) {
    Field::Facts here = facts;
    if (level) lie.order.begin[*level] = i;
    if (level) here.level = level_name(levels[i], lie.dimensions[*level].unit);
    to.push_back(std::make_unique<NetcdfField>(std::move(here), file, variable, lie.order));
  }
}

/// What a file lacks whose dimensions are called as they should be; else nothing.
std::string without_coordinate(const NetcdfFile& file) {
  for (int variable = 0; variable < file.variables(); ++variable)
    for (const int id : file.dimensions(variable))
      if (const Dimension one = dimension_of(file, id);
          one.axis != Axis::other && one.axis != Axis::level && !one.has_coordinate)
        return fmt::format(
            ": its dimension '{0}' has no coordinates, which a variable '{0}' would hold",
            base::shown(one.name));
  return "";
}

/// Refuses a classic file that ends before its last value.
void need_whole(const NetcdfFile& netcdf) {
  const PositionedFile file(netcdf.path(), PositionedFile::For::reading);
  const std::int64_t size = file.size();
  constexpr std::int64_t usual_header = 1 << 16, most_header = 1 << 28;
  std::string beginning;
  ClassicHeader header;
  for (std::int64_t bytes = usual_header; !header.whole; bytes *= 16) {
    beginning.resize(std::size_t(std::min(bytes, size)));
    file.read(0, std::as_writable_bytes(std::span(beginning)));
    if (!beginning.starts_with("CDF")) return;
    header = classic_header(beginning);
    if (!header.whole && (bytes >= size || bytes >= most_header))
      netcdf.refuse("is cut short in its header");
  }
  if (header.end > size)
    netcdf.refuse(fmt::format("is cut short: it has {} of {} bytes", size, *header.end));
}

}  // namespace

Fields netcdf_fields(const std::filesystem::path& path, const Untold& untold) {
  const auto file = std::make_shared<NetcdfFile>(path);
  need_whole(*file);
  Fields fields;
  for (int variable = 0; variable < file->variables(); ++variable)
    add_fields(fields, file, variable, untold);
  if (fields.empty())
    file->refuse("has no variable with time, latitude and longitude" + without_coordinate(*file));
  file->close();
  return fields;
}

}  // namespace parajoule::weather

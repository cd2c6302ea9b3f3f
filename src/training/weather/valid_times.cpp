// By the CF conventions 1.10 and the layouts that stand on them: the Climate Data Store's files of
// forecasts have `forecast_reference_time` and `forecast_period` as dimensions and `valid_time` on
// both (ECMWF, "GRIB to netCDF conversion on new CDS and ADS systems"); those of cfgrib call them
// `time` and `step`.
#include "training/weather/valid_times.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/error.h"
#include "base/text.h"
#include "training/weather/time_text.h"

namespace parajoule::weather {
namespace {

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

}  // namespace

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

}  // namespace parajoule::weather

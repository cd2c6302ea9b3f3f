#include "training/weather/packaged_weather.h"

#include <map>
#include <mutex>

#include <fmt/format.h>

#include "base/error.h"
#include "base/packaged.h"
#include "training/weather/weather.h"

namespace parajoule::weather {

namespace {

using Options = std::map<std::string, base::Value>;

/// `options` with the files of `folder`, if `first` is there.
base::Settings settings(const std::filesystem::path& folder, std::string_view first,
                        std::string_view package, Options options) {
  std::error_code failed;
  if (!std::filesystem::exists(folder / first, failed))
    throw base::Error(base::Fault::input,
                      fmt::format("{} does not exist; install it with `apt-get install {}`",
                                  (folder / first).string(), package));
  options["files"] = (folder / std::get<std::string>(options["files"])).string();
  return base::Settings("weather", weather_options(), options);
}

std::unique_ptr<Series> open_packaged(const base::Settings& settings, Period period) {
  static std::mutex one_reader;  // the library for NetCDF allows no more
  const std::lock_guard lock(one_reader);
  return read_series(settings, period);
}

}  // namespace

// The files name neither units nor the level near the ground, and count hours without saying since
// when: that stands in their variable `reftime`.
base::Settings storm_settings(const std::filesystem::path& folder) {
  return settings(base::packaged_data(folder), "Pstorm.cdf", "libncarg-data",
                  {{"files", "{P,T,U,V,U500,V500}storm.cdf"},
                   {"variables", "p t u=Ustorm.u v=Vstorm.v u500=U500storm.u v500=V500storm.v"},
                   {"time_unit", "hours since 1996-01-05"},
                   {"validation_from", "1996-01-17"},
                   {"multiple", std::int64_t(4)}});
}

base::Settings navy_winds_settings(const std::filesystem::path& folder) {
  return settings(base::packaged_data(folder), "monthly_navy_winds.cdf", "ferret-datasets",
                  {{"files", "monthly_navy_winds.cdf"},
                   {"variables", "u=UWND v=VWND"},
                   {"validation_from", "1991-01-01"},
                   {"multiple", std::int64_t(8)}});
}

std::unique_ptr<Series> open_storm(const std::filesystem::path& folder, Period period) {
  return open_packaged(storm_settings(folder), period);
}

std::unique_ptr<Series> open_navy_winds(const std::filesystem::path& folder, Period period) {
  return open_packaged(navy_winds_settings(folder), period);
}

}  // namespace parajoule::weather

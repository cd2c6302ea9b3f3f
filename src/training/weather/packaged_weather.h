#pragma once

// Real weather that Debian's packages bring: small files, read into memory as they are.

#include <filesystem>
#include <memory>
#include <string_view>

#include "base/settings.h"
#include "training/weather/series.h"

namespace parajoule::weather {

constexpr std::string_view storm_folder = "/usr/share/ncarg/data/cdf";
constexpr std::string_view navy_winds_folder = "/usr/share/ferret-vis/data";

/// The snow storm of January 1996 over North America, of the package libncarg-data: pressure,
/// temperature and wind near the ground, wind at 500 hPa, every 6 hours for 16 days; the last 4 are
/// to validate on. Throws Error{input} that names the package if `folder` lacks its files.
std::unique_ptr<Series> open_storm(const std::filesystem::path& folder, Period period);

/// Winds at sea level over the whole globe, of the package ferret-datasets: means of 132 months
/// from 1982 on; the last two years are to validate on. Throws as `open_storm` does.
std::unique_ptr<Series> open_navy_winds(const std::filesystem::path& folder, Period period);

/// How the two above are read: options of `check_weather`. Throws as they do.
base::Settings storm_settings(const std::filesystem::path& folder);
base::Settings navy_winds_settings(const std::filesystem::path& folder);

}  // namespace parajoule::weather

#pragma once

// The unit or time zone in the title of a column.

#include <optional>
#include <string>
#include <string_view>

namespace parajoule::hardware {

struct TariffUnit {
  double divisor = 1;         ///< gives grams or money per kWh
  std::string currency = {};  ///< empty if the title has none
};

/// The unit in `Carbon intensity (kg CO2/kWh)` or `Price [ct/kWh]`; none if it is missing or
/// unknown.
std::optional<TariffUnit> carbon_unit_in(std::string_view title);
std::optional<TariffUnit> price_unit_in(std::string_view title);

/// The zone in `Datetime (UTC+1)`, `MTU (EET/EEST)` or `time [Asia/Tokyo]`, as a name for
/// `TimeZone`; none if it is missing or unknown.
std::optional<std::string> zone_in(std::string_view title);

/// The seconds east of Greenwich that `(CET)` or `(EEST)` behind a single time stands for.
std::optional<double> offset_of_abbreviation(std::string_view text);

}  // namespace parajoule::hardware

#pragma once

// The header of a classic NetCDF file, which tells how long the file must be. The library does not
// look: what lies behind the end it reads as zeros. Format: docs.unidata.ucar.edu/netcdf-c,
// "NetCDF Classic Format Specification" (CDF-1, 2 and 5).

#include <cstdint>
#include <optional>
#include <string_view>

namespace parajoule::weather {

struct ClassicHeader {
  bool whole = false;  ///< else it goes on behind the bytes that were given
  /// Where the last value ends; none if the file does not say how many records it has.
  std::optional<std::int64_t> end;
};

/// Of the first bytes of a file. Throws Error{input} if they are no such header.
ClassicHeader classic_header(std::string_view bytes);

}  // namespace parajoule::weather

#pragma once

// Which files of weather there are, and who reads each: the table of formats.

#include <string_view>

#include "base/isolated.h"
#include "training/weather/field.h"

namespace parajoule::weather {

/// All variables of `files`: names and patterns ("*storm.cdf", "{P,T}storm.cdf") with blanks
/// between them; a folder stands for all such files below it. The format is told by the first
/// bytes. Throws Error{input} that names the file that cannot be read.
Fields weather_fields(std::string_view files, const Untold& untold,
                      const base::NowReading& reading);

}  // namespace parajoule::weather

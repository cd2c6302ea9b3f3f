#pragma once

// parajoule data check and parajoule data prepare, of weather.

#include <string_view>

#include "apps/trainer/data_sets.h"

namespace parajoule::trainer {

/// Whether the data set of that name is one of weather.
bool is_weather(std::string_view name);

/// Looks at every value of files of weather. Prints what is there and what is missing; gives the
/// exit status: 2 if training on them could only fail.
int check_weather_files(const DataWords& words);

/// The same, and writes the folder that training reads.
int prepare_weather_files(const DataWords& words);

}  // namespace parajoule::trainer

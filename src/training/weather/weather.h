#pragma once

// Files of weather, looked through and made ready for training: docs/weather-files.md.

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "base/isolated.h"
#include "base/settings.h"
#include "training/weather/axes.h"
#include "training/weather/series.h"
#include "training/weather/survey.h"

namespace parajoule::weather {

/// What files there are and what is taken of them: options of both functions below.
std::vector<base::Option> weather_options();

/// What was found in the files, and what of it training would use.
struct Weather {
  struct Found {
    Variable variable;
    Surveyed surveyed = {};
    std::int64_t masked = 0;  ///< cells
  };
  struct Part {
    Period period = Period::training;
    std::int64_t states = 0;
    std::int64_t pairs = 0;  ///< of a state and the next
  };
  std::vector<Found> found = {};
  std::vector<double> latitudes = {};
  std::vector<double> longitudes = {};
  Timeline timeline = {};
  std::vector<std::int64_t> left_out = {};  ///< steps that lack something
  std::vector<Part> parts = {};
  std::vector<std::string> remarks = {};  ///< a line each

  /// Why training on them could only fail: a variable without values or of a single one, a period
  /// without a pair. A line each.
  std::vector<std::string> obstacles() const;
};

/// Reads every value once. Where foreign libraries may break on damaged files: to be called by
/// `isolated`. Throws Error{usage} for the settings, Error{input} that names the file.
Weather check_weather(const base::Settings& settings, const base::NowReading& reading);

/// The same, and writes to `folder` what `open_series` reads. Files that hold the values as
/// training reads them stay where they are; of others a copy is written. Throws Error{input} also
/// where there are obstacles.
Weather prepare_weather(const base::Settings& settings, const std::filesystem::path& folder,
                        const base::NowReading& reading);

/// The same for files that are small: their states of one period, straight into memory. To be
/// called by one thread at a time. Throws as `prepare_weather` does, and Error{usage} for more than
/// 1 GiB.
std::unique_ptr<Series> read_series(const base::Settings& settings, Period period);

}  // namespace parajoule::weather

#pragma once

// Files of weather in a folder of their own, made ready in another.

#include <filesystem>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/error.h"
#include "training/testing/made_files.h"
#include "training/weather/new_folder.h"
#include "training/weather/series_index.h"
#include "training/weather/weather.h"

namespace parajoule::weather {

using Options = std::map<std::string, base::Value>;

class WeatherFiles : public testing::Test {
 protected:
  base::Settings settings(Options options = {}, const std::string& files = "") const {
    options["files"] = files.empty() ? folder_.path().string() : (folder_ / files).string();
    return base::Settings("weather", weather_options(), options);
  }
  Weather check(const Options& options = {}) const {
    return check_weather(settings(options), [](const std::filesystem::path&) {});
  }
  Weather prepare(const Options& options = {}, const std::string& files = "") const {
    NewFolder to(prepared_.path());
    Weather weather =
        prepare_weather(settings(options, files), to.path(), [](const std::filesystem::path&) {});
    to.keep(series_index_name);
    return weather;
  }

  made::Folder folder_;
  made::Folder prepared_;
};

inline std::vector<float> read(const Series& series, std::int64_t index) {
  std::vector<float> values(series.shape().count());
  series.read(index, values);
  return values;
}

/// What the error about the files says; empty: there is none.
inline std::string refusal(const std::function<void()>& work) {
  try {
    work();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input);
    return error.what();
  }
  return "";
}

/// Back in the unit of the first variable.
inline double in_unit(const Series& series, float value) {
  return value * series.grid().variables[0].deviation + series.grid().variables[0].mean;
}

}  // namespace parajoule::weather

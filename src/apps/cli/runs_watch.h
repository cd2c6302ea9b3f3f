#pragma once

// parajoule runs watch: a live view of a run, until it ends.

#include <filesystem>
#include <optional>

namespace parajoule::cli {

struct WatchOptions {
  std::optional<double> every_seconds = {};
  std::optional<double> price = {};
  bool once = false;
};

void watch_run(const std::filesystem::path& file, const WatchOptions& options);

}  // namespace parajoule::cli

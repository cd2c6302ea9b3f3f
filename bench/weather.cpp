// States of ERA5's size, 20 variables on 720 x 1440, read as training reads them, against dd on the
// same file: a year in FourCastNet's layout, made up, prepared and read where it lies.
//
//   bench_weather [FOLDER]     1 GB is written there; default: that for temporary files

#include "training/weather/weather.h"

#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include <fcntl.h>
#include <fmt/format.h>
#include <hdf5.h>
#include <unistd.h>

#include "base/error.h"
#include "bench/spread.h"

namespace {

using namespace parajoule;
namespace fs = std::filesystem;

constexpr std::array<hsize_t, 4> extents = {12, 20, 720, 1440};
constexpr std::size_t state_values = 20 * 720 * 1440;
constexpr int repeats = 7;

/// Different for each state and cell, in the order of the file.
float value(std::size_t step, std::size_t at) {
  return float((at * 2654435761u + step * 40503u) % 10007u);
}

void make(const fs::path& path) {
  std::vector<float> values(extents[0] * state_values);
  for (std::size_t i = 0; i < values.size(); ++i)
    values[i] = value(i / state_values, i % state_values);
  const hid_t file = H5Fcreate(path.c_str(), H5F_ACC_TRUNC, H5P_DEFAULT, H5P_DEFAULT);
  const hid_t space = H5Screate_simple(4, extents.data(), nullptr);
  const hid_t fields =
      H5Dcreate2(file, "fields", H5T_IEEE_F32LE, space, H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);
  const bool written =
      H5Dwrite(fields, H5T_NATIVE_FLOAT, H5S_ALL, H5S_ALL, H5P_DEFAULT, values.data()) >= 0;
  H5Dclose(fields);
  H5Sclose(space);
  base::ensure(H5Fclose(file) >= 0 && written, "there is room for 1 GB");
}

void check(const weather::Series& series, std::span<const float> state, std::int64_t index) {
  const std::size_t cells = state_values / 20;
  for (std::size_t at = 0; at < state_values; at += 997) {
    const weather::Variable& variable = series.grid().variables[at / cells];
    const double found = state[at] * variable.deviation + variable.mean;
    base::ensure(std::abs(found - value(std::size_t(index), at)) < 0.01, "what is read is right");
  }
}

double seconds(const std::function<void()>& work) {
  const auto begin = std::chrono::steady_clock::now();
  work();
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count();
}

void forget(const fs::path& path) {
  const int file = open(path.c_str(), O_RDONLY);
  fdatasync(file);
  posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
  close(file);
}

/// In turns: both read the file from its begin to its end.
void compare(const char* name, const weather::Series& series, const fs::path& path,
             const std::function<void()>& before) {
  std::vector<float> state(state_values);
  const std::string dd =
      fmt::format("dd if='{}' of=/dev/null bs={} status=none", path.string(), state_values * 4);
  std::vector<double> ours, theirs;
  for (int i = 0; i < repeats; ++i) {
    before();
    theirs.push_back(seconds([&] { base::ensure(std::system(dd.c_str()) == 0, "dd reads"); }));
    before();
    ours.push_back(seconds([&] {
      for (std::int64_t s = 0; s < series.size(); ++s) series.read(s, state);
    }));
    ours.back() *= double(extents[0]) / double(series.size());
  }
  const double gigabytes = double(extents[0] * state_values * sizeof(float)) / 1e9;
  fmt::print("{}: dd {:.2f} GB/s, states {:.2f} GB/s; rate of dd's: {}\n", name,
             gigabytes / bench::median(theirs), gigabytes / bench::median(ours),
             bench::spread(bench::ratios(theirs, ours)));
}

}  // namespace

int main(int count, char** words) {
  const fs::path folder = (count > 1 ? fs::path(words[1]) : fs::temp_directory_path()) /
                          fmt::format("weather-{}", getpid());
  fs::create_directories(folder);
  const fs::path path = folder / "2000.h5";
  make(path);
  const base::Settings settings("weather", weather::weather_options(), {{"files", path.string()}});
  fs::create_directories(folder / "prepared");
  weather::prepare_weather(settings, folder / "prepared", [](const fs::path&) {});
  const auto series = weather::open_series(folder / "prepared", weather::Period::training);
  std::vector<float> state(state_values);
  for (std::int64_t s = 0; s < series->size(); ++s) {
    series->read(s, state);
    check(*series, state, s);
  }
  compare("from the disk", *series, path, [&] { forget(path); });
  compare("from the page cache", *series, path, [] {});
  fs::remove_all(folder);
}

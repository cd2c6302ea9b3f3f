// Prepared weather, read from its folder.

#include <algorithm>
#include <cmath>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/plain_file.h"
#include "base/shape.h"
#include "training/weather/npy.h"
#include "training/weather/positioned_file.h"
#include "training/weather/series.h"
#include "training/weather/series_index.h"
#include "training/weather/standard.h"
#include "training/weather/time_text.h"

namespace parajoule::weather {

namespace {

namespace fs = std::filesystem;

constexpr std::size_t most_index_bytes = 1 << 28;

/// Values are normalised while they lie in the processor's cache: so many at once.
constexpr std::size_t values_at_once = 1 << 16;

class Folder final : public Series {
 public:
  Folder(const SeriesIndex& index, std::vector<PositionedFile> files, Period period, Grid grid)
      : Series(std::move(grid), times_of(index, period)),
        planes_(index.planes),
        files_(std::move(files)) {
    const std::size_t cells = shape().count() / planes_.size();
    for (std::size_t v = 0; v < planes_.size(); ++v) {
      const auto mask = std::span(Series::grid().mask).subspan(v * cells, cells);
      masked_.push_back(std::ranges::find(mask, 0) != mask.end());
    }
    for (const SeriesIndex::Run& run : index.runs)
      for (std::int64_t i = 0; run.period == period && i < run.states; ++i)
        places_.push_back({run.file, run.offset + i * index.state_bytes});
  }

  void read(std::int64_t index, std::span<float> out) const override {
    base::ensure(index >= 0 && index < size() && out.size() == shape().count(),
                 "a state and room for it");
    const Place& place = places_[std::size_t(index)];
    const std::size_t cells = out.size() / planes_.size();
    for (std::size_t v = 0; v < planes_.size(); ++v)
      for (std::size_t at = 0; at < cells; at += values_at_once)
        read_some(place, v, at, out.subspan(v * cells + at, std::min(values_at_once, cells - at)));
  }

 private:
  struct Place {
    std::size_t file;
    std::int64_t offset;
  };

  static Times times_of(const SeriesIndex& index, Period period) {
    Times times{.interval = index.interval, .steps = {}, .times = {}};
    for (const SeriesIndex::Run& run : index.runs)
      for (std::int64_t i = 0; run.period == period && i < run.states; ++i) {
        times.steps.push_back(run.step + i);
        times.times.push_back(after(index.begin, index.interval, run.step + i));
      }
    return times;
  }

  /// Values of variable `v` from cell `at` on.
  void read_some(const Place& place, std::size_t v, std::size_t at, std::span<float> out) const {
    const std::int64_t from = place.offset + planes_[v] + std::int64_t(at * sizeof(float));
    files_[place.file].read(from, std::as_writable_bytes(out));
    const std::size_t cells = shape().count() / planes_.size();
    const auto mask = std::span(grid().mask).subspan(v * cells + at, out.size());
    standardise(grid().variables[v], masked_[v] ? mask : std::span<const float>(), out);
  }

  std::vector<std::int64_t> planes_;
  std::vector<bool> masked_;  // whether a variable has cells without values
  std::vector<PositionedFile> files_;
  std::vector<Place> places_;
};

/// Those that the index names, if they are as they were.
std::vector<PositionedFile> opened_series(const fs::path& folder, const SeriesIndex& index) {
  std::vector<PositionedFile> files;
  for (const SeriesIndex::File& file : index.files) {
    files.emplace_back(folder / file.path, PositionedFile::For::reading);
    const std::string path = files.back().path().string();
    if (const std::int64_t now = files.back().size(); now != file.bytes)
      throw base::Error(
          base::Fault::input,
          fmt::format("{}: has {} bytes, but had {} when {} was prepared; prepare it again", path,
                      now, file.bytes, folder.string()));
    if (!file.changed.empty() && files.back().changed() != file.changed)
      throw base::Error(
          base::Fault::input,
          fmt::format("{}: has changed since {} was prepared; prepare it again, or, if it is a "
                      "copy with the same values, set its old time: touch -d {} {}",
                      path, folder.string(), file.changed, path));
  }
  return files;
}

std::vector<float> state_in(const fs::path& path, const base::Shape& shape) {
  NpyArray array = read_npy(path);
  if (array.values.size() != shape.count())
    throw base::Error(base::Fault::input,
                      fmt::format("{}: has {} values, but a state has {}; prepare the folder again",
                                  path.string(), array.values.size(), shape.count()));
  return std::move(array.values);
}

SeriesIndex index_in(const fs::path& folder) {
  const fs::path path = folder / series_index_name;
  if (!fs::exists(path))
    throw base::Error(base::Fault::input,
                      fmt::format("{}: has no prepared weather data; make it with `parajoule data "
                                  "prepare weather --set files=FILES {}`",
                                  folder.string(), folder.string()));
  try {
    return series_index(base::plain_text(path, most_index_bytes));
  } catch (const base::Error& error) {
    throw base::Error(error.fault, fmt::format("{}: {}", path.string(), error.what()));
  }
}

}  // namespace

std::unique_ptr<Series> open_series(const fs::path& folder, Period period) {
  const SeriesIndex index = index_in(folder);
  std::vector<PositionedFile> files = opened_series(folder, index);
  Grid grid{.variables = index.variables,
            .latitudes = index.latitudes,
            .longitudes = index.longitudes,
            .mask = {},
            .climatology = {}};
  grid.mask = state_in(folder / "mask.npy", grid.shape());
  grid.climatology = state_in(folder / "climatology.npy", grid.shape());
  standardise(grid, grid.climatology);
  return std::make_unique<Folder>(index, std::move(files), period, std::move(grid));
}

}  // namespace parajoule::weather

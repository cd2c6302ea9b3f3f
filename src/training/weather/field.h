#pragma once

// One variable of the weather as a file of somebody else's holds it. Each format has a file of its
// own that gives such fields; weather_files.cpp names the formats.

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace parajoule::weather {

/// Values on (time, latitude, longitude). Coordinates may run either way and begin anywhere, as in
/// the file. Files are read by one thread: the libraries below know no other way.
class Field {
 public:
  struct Facts {
    std::filesystem::path file;
    std::string name;   ///< as the file has it: "t"
    std::string level;  ///< "850"; empty: the file knows none
    std::string unit;   ///< empty: not told
    std::vector<std::chrono::sys_seconds> times;
    std::vector<double> latitudes;   ///< degrees north
    std::vector<double> longitudes;  ///< degrees east
    /// Its place in files of statistics that lie beside FourCastNet's data.
    std::optional<std::size_t> channel = {};
    /// Why it cannot be read, though it is on time, latitude and longitude; empty: it can.
    std::string obstacle = {};
  };
  explicit Field(Facts facts) : facts_(std::move(facts)) {}
  virtual ~Field() = default;
  const Facts& facts() const { return facts_; }

  /// Writes the values at times[time], rows by latitude, to `out`: unpacked, and not a number where
  /// one is missing. Gives how many are missing by the file's own marks; others that are no numbers
  /// were stored so. Throws Error{input} that names the file.
  virtual std::int64_t read(std::size_t time, std::span<float> out) = 0;

  /// No more reading for now: the file may be closed, and is opened again when needed.
  virtual void rest() {}

  /// Where the same values lie in the file, one after the other, if they do as little-endian
  /// float32.
  virtual std::optional<std::int64_t> offset(std::size_t /*time*/) const { return std::nullopt; }

 private:
  Facts facts_;
};

using Fields = std::vector<std::unique_ptr<Field>>;

/// What files leave open and their reader must be told.
struct Untold {
  std::string time_unit;  ///< of time coordinates that have none: "hours since 1996-01-05"
};

/// NetCDF, classic and 4. Variables without time, latitude and longitude are left out.
Fields netcdf_fields(const std::filesystem::path& file, const Untold& untold);

/// The layout of FourCastNet's training data: a year a file, named by it (1979.h5), in HDF5, with
/// `fields` (time, channel, latitude, longitude) every 6 hours from 1 January 00:00 on.
Fields fourcastnet_fields(const std::filesystem::path& file);

/// Whether an HDF5 file has that layout; NetCDF-4 files are HDF5 too. Throws Error{input} if it is
/// damaged.
bool is_fourcastnet(const std::filesystem::path& file);

}  // namespace parajoule::weather

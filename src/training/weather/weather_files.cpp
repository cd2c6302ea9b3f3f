#include "training/weather/weather_files.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <iomanip>
#include <iterator>
#include <sstream>

#include <fmt/format.h>
#include <hdf5.h>

#include "base/error.h"
#include "base/file_kind.h"
#include "base/find_files.h"
#include "base/parse.h"
#include "training/weather/netcdf_file.h"
#include "training/weather/positioned_file.h"

namespace parajoule::weather {

namespace {

namespace fs = std::filesystem;
using Format = base::FileKind;

Format format_of(const fs::path& path) {
  const PositionedFile file(path, PositionedFile::For::reading);
  if (file.size() == 0)
    throw base::Error(base::Fault::input, fmt::format("{}: is empty", path.string()));
  std::string begin(std::min<std::size_t>(base::format_bytes, std::size_t(file.size())), '\0');
  file.read(0, std::as_writable_bytes(std::span(begin)));
  const base::FileFormat format = base::file_format(begin);
  if (!format.obstacle.empty())
    throw base::Error(base::Fault::input, fmt::format("{}: {}", path.string(), format.obstacle));
  // HDF5's signature may follow a block of the user's.
  return format.kind != Format::netcdf && H5Fis_hdf5(path.c_str()) > 0 ? Format::hdf5 : format.kind;
}

/// What a folder is searched for.
bool is_named_so(const fs::path& path) {
  const std::string ending = base::lower_case(path.extension().string());
  constexpr std::array<std::string_view, 6> endings = {".nc", ".nc4",  ".cdf",
                                                       ".h5", ".hdf5", ".netcdf"};
  return std::ranges::find(endings, ending) != endings.end();
}

/// Words with blanks between them; those within quotes, of either kind, belong to the word.
std::vector<std::string> words_of(std::string_view text) {
  std::vector<std::string> words;
  std::istringstream left{std::string(text)};
  while ((left >> std::ws).good()) {
    left >> std::quoted(words.emplace_back(), left.peek() == '\'' ? '\'' : '"');
  }
  return words;
}

std::vector<fs::path> listed(std::string_view files) {
  std::vector<fs::path> all;
  const std::vector<std::string> patterns = words_of(files);
  for (const std::string& pattern : patterns) {
    if (base::paths_matching(pattern).empty())
      throw base::Error(base::Fault::input,
                        fmt::format("{}: no such file{}", pattern,
                                    patterns.size() > 1 ? "; quote names with spaces" : ""));
    const std::vector<fs::path> found = base::find_files(pattern, is_named_so);
    if (found.empty())
      throw base::Error(base::Fault::input, pattern + ": has no weather files (.nc, .h5 ...)");
    all.insert(all.end(), found.begin(), found.end());
  }
  if (all.empty())
    throw base::Error(base::Fault::usage,
                      "files: no file is given; set it like --set files='era5/*.nc'");
  return all;
}

/// HDF5 locks what it opens, so that nobody could read while one program writes, nor read at all
/// where the file system knows no locks. Who only reads needs none. The library asks once, when it
/// is used first; what a user has set stays.
void read_without_locks() { setenv("HDF5_USE_FILE_LOCKING", "FALSE", 0); }

Fields fields_of(const fs::path& path, const Untold& untold) {
  switch (format_of(path)) {
    case Format::netcdf:
      return netcdf_fields(path, untold);
    case Format::hdf5:
      return is_fourcastnet(path) ? fourcastnet_fields(path) : netcdf_fields(path, untold);
    case Format::grib:
      throw base::Error(
          base::Fault::input,
          fmt::format("{}: GRIB is not supported yet; convert it with `cdo -f nc copy {} FILE.nc`",
                      path.string(), path.string()));
    default:
      break;
  }
  throw base::Error(base::Fault::input,
                    fmt::format("{}: is neither NetCDF nor HDF5", path.string()));
}

}  // namespace

Fields weather_fields(std::string_view files, const Untold& untold,
                      const base::NowReading& reading) {
  Fields all;
  read_without_locks();
  for (const fs::path& path : listed(files)) {
    reading(path);
    std::ranges::move(fields_of(path, untold), std::back_inserter(all));
  }
  return all;
}

}  // namespace parajoule::weather

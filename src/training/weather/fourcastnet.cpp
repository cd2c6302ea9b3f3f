// The training data of FourCastNet: J. Pathak et al., "FourCastNet: A Global Data-driven
// High-resolution Weather Model using Adaptive Fourier Neural Operators", arXiv:2202.11214, as
// github.com/NVlabs/FourCastNet reads them. Such files have no coordinates: the year stands in the
// name, the grid is the whole globe from the north pole on, its last row possibly cut off.

#include <algorithm>
#include <array>
#include <limits>

#include <fmt/format.h>
#include <hdf5.h>

#include "base/error.h"
#include "base/parse.h"
#include "base/text.h"
#include "training/weather/field.h"

namespace parajoule::weather {

namespace {

using std::chrono::sys_days;
using std::chrono::year;

constexpr std::chrono::hours interval(6);

struct Channel {
  std::string_view name;
  std::string_view unit;
};
constexpr std::array<Channel, 21> channels = {{
    {"u10", "m s-1"},    {"v10", "m s-1"},  {"t2m", "K"},       {"sp", "Pa"},
    {"msl", "Pa"},       {"t850", "K"},     {"u1000", "m s-1"}, {"v1000", "m s-1"},
    {"z1000", "m2 s-2"}, {"u850", "m s-1"}, {"v850", "m s-1"},  {"z850", "m2 s-2"},
    {"u500", "m s-1"},   {"v500", "m s-1"}, {"z500", "m2 s-2"}, {"t500", "K"},
    {"z50", "m2 s-2"},   {"r500", "%"},     {"r850", "%"},      {"tcwv", "kg m-2"},
    {"sst", "K"},
}};

/// An identifier of the library that is given back when it goes.
class Held {
 public:
  Held(hid_t id, herr_t (*close)(hid_t)) : id_(id), close_(close) {}
  ~Held() {
    if (id_ >= 0) close_(id_);
  }
  Held(const Held&) = delete;
  Held& operator=(const Held&) = delete;
  operator hid_t() const { return id_; }

 private:
  hid_t id_;
  herr_t (*close_)(hid_t);
};

/// The data set `fields` of one file. HDF5 keeps little of a file that is open; years are few.
class Year {
 public:
  explicit Year(const std::filesystem::path& path)
      : path_(path),
        file_(H5Fopen(path.c_str(), H5F_ACC_RDONLY, H5P_DEFAULT), H5Fclose),
        fields_(file_ < 0 ? -1 : H5Dopen2(file_, "fields", H5P_DEFAULT), H5Dclose) {
    if (file_ < 0) refuse("is not a valid HDF5 file");
    if (fields_ < 0) refuse("has no data set \"fields\"");
    const Held space(H5Dget_space(fields_), H5Sclose);
    if (space < 0 || H5Sget_simple_extent_ndims(space) != int(extents_.size()))
      refuse("\"fields\" must be (time, channel, latitude, longitude)");
    H5Sget_simple_extent_dims(space, extents_.data(), nullptr);
    for (const hsize_t extent : extents_)
      if (extent == 0 || extent > 1'000'000) refuse("\"fields\" is empty or impossibly large");
    look_at_storage();
  }

  const std::filesystem::path& path() const { return path_; }
  std::size_t steps() const { return extents_[0]; }
  std::size_t channels() const { return extents_[1]; }
  std::size_t rows() const { return extents_[2]; }
  std::size_t columns() const { return extents_[3]; }

  /// What is missing becomes no number. Gives how many that are.
  std::int64_t read(std::size_t time, std::size_t channel, std::span<float> out) const {
    const std::array<hsize_t, 4> begin = {time, channel, 0, 0};
    const std::array<hsize_t, 4> count = {1, 1, extents_[2], extents_[3]};
    const hsize_t all = out.size();
    const Held memory(H5Screate_simple(1, &all, nullptr), H5Sclose);
    const Held space(H5Dget_space(fields_), H5Sclose);
    const bool chosen = H5Sselect_hyperslab(space, H5S_SELECT_SET, begin.data(), nullptr,
                                            count.data(), nullptr) >= 0;
    if (!chosen || H5Dread(fields_, H5T_NATIVE_FLOAT, memory, space, H5P_DEFAULT, out.data()) < 0)
      refuse(fmt::format("step {} of \"fields\" cannot be read: it is damaged or cut short", time));
    const auto unwritten = std::ranges::count(out, fill_);
    // 0 is a value like others, unless it is the only one.
    if (fill_ == 0 && unwritten != std::ssize(out)) return 0;
    std::ranges::replace(out, fill_, std::numeric_limits<float>::quiet_NaN());
    return unwritten;
  }

  /// Of the first value, if all lie in the file as we read them.
  std::optional<std::int64_t> offset() const {
    const Held properties(H5Dget_create_plist(fields_), H5Pclose);
    const Held type(H5Dget_type(fields_), H5Tclose);
    const bool plain = H5Pget_layout(properties) == H5D_CONTIGUOUS &&
                       H5Pget_external_count(properties) == 0 && H5Tequal(type, H5T_IEEE_F32LE) > 0;
    const haddr_t address = plain ? H5Dget_offset(fields_) : HADDR_UNDEF;
    if (address == HADDR_UNDEF) return std::nullopt;
    return std::int64_t(address);
  }

  [[noreturn]] void refuse(std::string_view why) const {
    throw base::Error(base::Fault::input, fmt::format("{}: {}", path_.string(), why));
  }

 private:
  void look_at_storage() {
    const Held properties(H5Dget_create_plist(fields_), H5Pclose);
    for (int i = 0; i < H5Pget_nfilters(properties); ++i) {
      unsigned flags = 0;
      std::size_t values = 0;
      std::array<char, 100> name = {};
      const H5Z_filter_t filter = H5Pget_filter2(properties, unsigned(i), &flags, &values, nullptr,
                                                 name.size() - 1, name.data(), nullptr);
      if (H5Zfilter_avail(filter) <= 0)
        refuse(
            fmt::format("is compressed with '{}', which this HDF5 library does not support; write "
                        "it with gzip or uncompressed",
                        base::shown(name.data())));
    }
    H5Pget_fill_value(properties, H5T_NATIVE_FLOAT, &fill_);
  }

  std::filesystem::path path_;
  Held file_;
  Held fields_;
  std::array<hsize_t, 4> extents_ = {};
  float fill_ = 0;  ///< what stands where nothing was written
};

/// The file's name has it: 1979.h5. A year of 366 days has 1464 steps.
std::vector<std::chrono::sys_seconds> times_of(const Year& file) {
  const int number = base::parse_number<int>(file.path().stem().string()).value_or(0);
  if (number < 1 || number > 9999)
    file.refuse("is not named by its year, like 1979.h5, so its times are unknown");
  const sys_days begin(year(number) / 1 / 1);
  const auto most = (sys_days(year(number + 1) / 1 / 1) - begin) / interval;
  if (std::int64_t(file.steps()) > most)
    file.refuse(fmt::format("has {} steps, but {} has {} of 6 h", file.steps(), number, most));
  std::vector<std::chrono::sys_seconds> times;
  for (std::size_t i = 0; i < file.steps(); ++i) times.push_back(begin + interval * i);
  return times;
}

/// From the north pole to the south pole, or, if their number is even, to the row before it.
std::vector<double> latitudes_of(std::size_t rows) {
  const double apart = 180 / double(rows % 2 == 0 ? rows : rows - 1);
  std::vector<double> latitudes;
  for (std::size_t i = 0; i < rows; ++i) latitudes.push_back(90 - apart * double(i));
  return latitudes;
}

std::vector<double> longitudes_of(std::size_t columns) {
  std::vector<double> longitudes;
  for (std::size_t i = 0; i < columns; ++i) longitudes.push_back(360 * double(i) / double(columns));
  return longitudes;
}

class YearField final : public Field {
 public:
  YearField(Facts facts, std::shared_ptr<const Year> year, std::size_t channel)
      : Field(std::move(facts)), year_(std::move(year)), channel_(channel), at_(year_->offset()) {}

  std::int64_t read(std::size_t time, std::span<float> out) override {
    return year_->read(time, channel_, out);
  }

  std::optional<std::int64_t> offset(std::size_t time) const override {
    if (!at_) return std::nullopt;
    const std::size_t plane = time * year_->channels() + channel_;
    return *at_ + std::int64_t(plane * year_->rows() * year_->columns() * sizeof(float));
  }

 private:
  std::shared_ptr<const Year> year_;
  std::size_t channel_;
  std::optional<std::int64_t> at_;
};

}  // namespace

bool is_fourcastnet(const std::filesystem::path& path) {
  H5Eset_auto2(H5E_DEFAULT, nullptr, nullptr);  // it would print
  const Held file(H5Fopen(path.c_str(), H5F_ACC_RDONLY, H5P_DEFAULT), H5Fclose);
  if (file < 0)
    throw base::Error(
        base::Fault::input,
        fmt::format("{}: HDF5 cannot open it: it is damaged or cut short", path.string()));
  return H5Lexists(file, "fields", H5P_DEFAULT) > 0;
}

Fields fourcastnet_fields(const std::filesystem::path& path) {
  H5Eset_auto2(H5E_DEFAULT, nullptr, nullptr);  // it would print
  const auto file = std::make_shared<const Year>(path);
  const bool known = file->channels() >= channels.size() - 1 && file->channels() <= channels.size();
  if (file->rows() < 2) file->refuse("has a single row, so its latitude is unknown");
  Fields fields;
  for (std::size_t c = 0; c < file->channels(); ++c) {
    Field::Facts facts{.file = path,
                       .name = known ? std::string(channels[c].name) : fmt::format("channel{}", c),
                       .level = {},
                       .unit = known ? std::string(channels[c].unit) : "",
                       .times = times_of(*file),
                       .latitudes = latitudes_of(file->rows()),
                       .longitudes = longitudes_of(file->columns()),
                       .channel = c};
    fields.push_back(std::make_unique<YearField>(std::move(facts), file, c));
  }
  return fields;
}

}  // namespace parajoule::weather

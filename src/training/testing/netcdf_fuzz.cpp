// Sound NetCDF files that say any nonsense: they are refused by an error, or are read to their end.
// Unsound ones would try the library alone, which is not ours: those are read by a process of its
// own.

#include <algorithm>
#include <array>
#include <cstdint>
#include <filesystem>
#include <limits>
#include <string>

#include <unistd.h>

#include "base/error.h"
#include "training/testing/made_weather.h"
#include "training/weather/weather.h"

namespace {

using namespace parajoule;
using weather::made::Attribute;
using weather::made::Numbers;

/// Choices, one byte each; 0 when they are used up.
class Choices {
 public:
  Choices(const std::uint8_t* bytes, std::size_t count) : next_(bytes), left_(count) {}
  std::size_t up_to(std::size_t most) { return byte() % (most + 1); }
  template <std::size_t count, class T>
  T one_of(const std::array<T, count>& all) {
    return all[up_to(count - 1)];
  }
  double number() {
    constexpr double none = std::numeric_limits<double>::quiet_NaN();
    constexpr std::array odd = {none, 1e20, -1e300, -32767.0, 1e-300, 90.0, -9999.0, 360.0};
    const std::size_t byte = this->byte();
    return byte < 224 ? double(byte) / 2 - 20 : odd[byte % odd.size()];
  }
  std::string text() {
    std::string text;
    for (std::size_t letters = up_to(12); letters > 0; --letters) text += char(' ' + up_to(94));
    return text;
  }

 private:
  std::uint8_t byte() {
    if (left_ == 0) return 0;
    --left_;
    return *next_++;
  }
  const std::uint8_t* next_;
  std::size_t left_;
};

constexpr std::array<const char*, 9> units = {"hours since 2000-01-01",
                                              "days since 1850-1-1",
                                              "degrees_north",
                                              "degrees_east",
                                              "Pa",
                                              "",
                                              "months since 1999-12-31",
                                              "hours since 0001-01-01",
                                              "K"};
constexpr std::array<const char*, 6> names = {"time", "lat", "lon", "level", "x", "step"};
constexpr std::array<const char*, 9> attributes = {"_FillValue", "missing_value", "scale_factor",
                                                   "add_offset", "valid_range",   "valid_min",
                                                   "valid_max",  "_Unsigned",     "calendar"};
constexpr std::array types = {NC_FLOAT, NC_SHORT, NC_DOUBLE, NC_BYTE, NC_INT};

std::string unit(Choices& choices) {
  return choices.up_to(7) == 0 ? choices.text() : std::string(choices.one_of(units));
}

std::vector<Attribute> some_attributes(Choices& choices, int type) {
  std::vector<Attribute> all = {{"units", unit(choices), type}};
  for (std::size_t more = choices.up_to(3); more > 0; --more) {
    Attribute one{choices.one_of(attributes), choices.text(), type};
    if (choices.up_to(5) != 0) one.value = Numbers(1 + choices.up_to(1), choices.number());
    all.push_back(one);
  }
  return all;
}

/// The library refuses some of it, such as names that come twice.
void make(const std::filesystem::path& path, Choices& choices) {
  weather::made::Netcdf file(path);
  std::vector<std::string> axes;
  std::size_t cells = 1;
  for (std::size_t more = 1 + choices.up_to(4); more > 0; --more) {
    Numbers values;
    for (std::size_t i = choices.up_to(3); i < 4; ++i) values.push_back(choices.number());
    axes.emplace_back(choices.one_of(names));
    cells *= values.size();
    file.axis(axes.back(), values, unit(choices));
  }
  for (std::size_t more = 1 + choices.up_to(2); more > 0; --more) {
    const int type = choices.one_of(types);
    Numbers values(cells);
    for (double& value : values) value = choices.number();
    file.variable({"v" + std::to_string(more), axes, type, some_attributes(choices, type)}, values);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t count) {
  static const std::string path =
      (std::filesystem::temp_directory_path() / ("fuzz-" + std::to_string(getpid()) + ".nc"))
          .string();
  Choices choices(bytes, count);
  try {
    make(path, choices);
  } catch (const std::runtime_error&) {
    // What has been written by then is a sound file, too.
  }
  try {
    const base::Settings settings("weather", weather::weather_options(), {{"files", path}});
    weather::check_weather(settings, [](const std::filesystem::path&) {}).obstacles();
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::input && error.fault != base::Fault::usage) throw;
  }
  std::filesystem::remove(path);
  return 0;
}

// What stands in files of weather beside their values: it is refused by an error, or means the same
// when it is written and read again. The first byte says what the rest is taken for.

#include <cstdint>
#include <string_view>

#include "base/error.h"
#include "training/weather/classic_netcdf.h"
#include "training/weather/npy.h"
#include "training/weather/series_index.h"
#include "training/weather/time_text.h"

namespace {

using namespace parajoule;

void read_index(std::string_view text) {
  const weather::SeriesIndex index = weather::series_index(text);
  const std::string once = weather::written(index);
  base::ensure(weather::written(weather::series_index(once)) == once,
               "an index is read as written");
}

void read_header(std::string_view text) {
  const weather::NpyHeader header = weather::npy_header(text);
  base::ensure(header.begin <= text.size() && header.count() >= 0, "values begin behind a header");
}

/// "UNIT|CALENDAR|NUMBER"
void read_time(std::string_view text) {
  const std::size_t first = std::min(text.find('|'), text.size());
  const std::string_view rest = text.substr(std::min(first + 1, text.size()));
  const std::size_t second = std::min(rest.find('|'), rest.size());
  const weather::TimeUnit unit(text.substr(0, first), rest.substr(0, second));
  const std::string number(rest.substr(std::min(second + 1, rest.size())));
  const auto time = unit.time(std::strtod(number.c_str(), nullptr));
  base::ensure(weather::time_in(weather::written(time)) == time, "a time is read as written");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t count) {
  if (count == 0) return 0;
  const std::string_view rest(reinterpret_cast<const char*>(bytes) + 1, count - 1);
  try {
    if (bytes[0] == 'i') read_index(rest);
    if (bytes[0] == 'n') read_header(rest);
    if (bytes[0] == 't') read_time(rest);
    if (bytes[0] == 'c') weather::classic_header(rest);
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::input) throw;
  }
  return 0;
}

#include "base/time_format.h"

#include <array>
#include <ctime>

namespace parajoule::base {

std::optional<std::chrono::sys_seconds> take_time(std::string_view& text,
                                                  std::initializer_list<const char*> formats) {
  using namespace std::chrono;
  std::array<char, 64> terminated{};
  text.copy(terminated.data(), terminated.size() - 1);
  for (const char* format : formats) {
    std::tm fields{};
    fields.tm_year = 70;
    fields.tm_mday = 1;
    const char* end = strptime(terminated.data(), format, &fields);
    if (!end) continue;
    const year_month_day date = year(1900 + fields.tm_year) / (fields.tm_mon + 1) / fields.tm_mday;
    if (!date.ok() || fields.tm_sec > 60) return {};
    text.remove_prefix(std::size_t(end - terminated.data()));
    return sys_days(date) + hours(fields.tm_hour) + minutes(fields.tm_min) + seconds(fields.tm_sec);
  }
  return {};
}

}  // namespace parajoule::base

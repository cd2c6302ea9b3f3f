#include "analysis/importers/text.h"

#include <chrono>

#include "metering/store/file_name.h"

namespace parajoule::importers {

std::string utc_of(std::int64_t nanoseconds) {
  if (nanoseconds < 0) return {};
  using std::chrono::system_clock;
  const std::chrono::nanoseconds since(nanoseconds);
  return store::written_utc(
      system_clock::time_point(std::chrono::duration_cast<system_clock::duration>(since)));
}

}  // namespace parajoule::importers

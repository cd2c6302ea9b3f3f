// A wall meter's file, whatever it holds, is refused as a bad input or gives rows in order.

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "base/error.h"
#include "metering/energy/wall.h"

using namespace parajoule;

namespace {

void claim(bool holds) {
  if (!holds) std::abort();
}

void check(const energy::Series& series) {
  claim(series.description.device_kind == "outlet" && !series.description.covers.empty());
  claim(std::ranges::is_sorted(series.rows, {}, &energy::Row::at));
  for (const energy::Row& row : series.rows)
    if (const double* value = std::get_if<double>(&row.reading))
      claim(std::isfinite(*value) && std::isfinite(row.at.count()));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  try {
    const energy::Wall wall =
        energy::wall_in(text, "wall", 1'764'497'472, {base::Seconds(0), base::Seconds(100)});
    for (const energy::Series& series : wall.series) check(series);
  } catch (const base::Error& error) {
    claim(error.fault == base::Fault::input);
  }
  return 0;
}

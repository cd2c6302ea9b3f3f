#include "analysis/importers/upgrade.h"

#include <filesystem>

#include <fmt/format.h>

#include "metering/store/tables.h"

namespace parajoule::importers {

std::string earlier_run_name(const std::string& file) { return std::filesystem::path(file).stem(); }

bool describe_sensor_without_device(const Hdf5Item& sensor, const std::string& id,
                                    store::Source& source) {
  if (sensor.text("device")) return false;
  source.device = id.substr(0, id.rfind(fmt::format("_{}", store::text_of(source.quantity))));
  return true;
}

}  // namespace parajoule::importers

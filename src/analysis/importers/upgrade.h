#pragma once

// What importers must know of files that earlier releases wrote.

#include <string>

#include "analysis/importers/hdf5.h"
#include "metering/store/rows.h"

namespace parajoule::importers {

/// The name that earlier releases gave the runs of some logs, so that their records are found.
std::string earlier_run_name(const std::string& file);

/// Our export for perun has the attribute `device` since release 0.2.0. Before, it had neither that
/// nor how exact a sensor is, and called a sensor `package-0_energy`. Returns whether `sensor` is
/// of that form, and has then given `source` its device.
bool describe_sensor_without_device(const Hdf5Item& sensor, const std::string& id,
                                    store::Source& source);

}  // namespace parajoule::importers

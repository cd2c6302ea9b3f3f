#pragma once

#include "analysis/importers/hdf5.h"
#include "analysis/importers/old_run.h"

namespace parajoule::importers {

/// HDF5 as perun 0.8 and 0.9 write it: application, runs, run, node, kind of device, sensor. Each
/// run becomes one. Where perun wrote 0 for a read that failed, there is a gap.
bool is_hdf5(std::string_view head);
OldFile read_perun(const Content& content);
OldFile perun_of(const Hdf5Item& root, const Content& content);  ///< once HDF5 is read

/// perun's energy out of a row of powers: the trapezoid rule in single precision, as it computes
/// it. `watts` and `seconds` are as long as each other.
double perun_energy(const std::vector<double>& watts, const std::vector<double>& seconds);

/// The powers perun makes of a counter that it has not worked up yet: differences over time, the
/// first one twice; one below nothing has the counter's range added. Single precision.
std::vector<double> perun_powers(const std::vector<double>& counter,
                                 const std::vector<double>& seconds, double range, double unit);

}  // namespace parajoule::importers

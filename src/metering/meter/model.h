#pragma once

// A model of what processors and memory draw, for where nothing meters them.

#include <optional>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "metering/meter/machine.h"
#include "metering/meter/open.h"

namespace parajoule::meter {

/// Power of the cores of a run at utilisation u, 0 ... 1: idle + (peak - idle) u^exponent, a core.
///
/// Defaults. Peak: fitted to RAPL's readings of four machines with 4 to 16 cores by
/// bench/cpu_model.py, which also gives the range (docs/results.md). Idle: a quarter of it.
/// Exponent: u^0.7 stays within 0.04 of 2u - u^1.4, which Fan, Weber and Barroso ("Power
/// provisioning for a warehouse-sized computer", ISCA 2007) fitted to servers. Memory: 29 to 32 W
/// were metered in servers with 512 GB (runs of arXiv:2508.07706), which is 0.06 W a GiB; the
/// coefficient usual for clouds is 0.4 W a GiB. Where the modules can be counted, 3 W each: between
/// those servers' 2 W, if theirs were of 32 GB, and the 5 W that CodeCarbon takes.
struct PowerModel {
  base::Watts idle_per_core{2.35};
  base::Watts peak_per_core{9.4};
  double exponent = 0.7;
  base::Watts memory_per_gib{0.15};
  base::Watts memory_per_module{3};
  double core_bias = 0.6;    ///< docs/results.md says how often this range holds.
  double memory_bias = 0.8;  ///< This range is assumed. Both are relative.

  base::Watts power(double utilisation, double cores) const;
};

/// The sources of device `cores`: its energy, and the utilisation it is made from: that of
/// `options.charged`, else of the run's control group (`cpu.stat`), else of all that its processors
/// do. `metered`: the device that a meter has, if these are the run's part of it. Throws
/// Error{environment} if `<proc>/stat`, the last one's file, cannot be read.
std::vector<std::unique_ptr<Source>> model_cores(const Options& options, const Machine& machine,
                                                 const PowerModel& model = {},
                                                 const std::optional<std::string>& metered = {});

/// Returns what such cores draw without load, or nothing for any other source. A record has only
/// their peak, so idle must remain a quarter of it.
std::optional<base::Watts> idle_power_of_modelled_cores(const energy::Description& source);

/// The energy of device `memory`.
std::unique_ptr<Source> model_memory(const Machine& machine, const PowerModel& model = {});

}  // namespace parajoule::meter

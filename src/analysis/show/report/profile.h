#pragma once

// Power over time, and how to compare it between sensors that do not average over the same time.

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "analysis/run/run.h"
#include "analysis/show/report/energy_curve.h"
#include "analysis/show/report/page.h"
#include "base/quantity.h"

namespace parajoule::report {

/// The power of one run.
struct Profiled {
  struct Device {
    std::string name;
    EnergyCurve energy;
  };
  RunName run;
  std::string hardware = {};
  std::string of;       ///< what is metered: `GPU`, or `all that is metered`
  int devices = 1;      ///< numbers are means over so many
  base::Seconds begin;  ///< From here to `end`, all sources are read.
  base::Seconds end;
  EnergyCurve energy;             ///< of all devices together, in the whole run
  base::Seconds window{0};        ///< over which the sensor averages by itself; 0: it does not
  base::Seconds spacing{0};       ///< between readings
  bool counted = false;           ///< by counters, which miss nothing between readings
  std::vector<Device> each = {};  ///< the first few
  std::vector<Stretch> stretches = {};  ///< in which the first rank mostly did not compute
  energy::Label label = energy::Label::measured;
  std::map<base::Seconds, int> earlier_devices = {};  ///< by the end of each earlier record

  void count_as_one_device() {
    devices = 1;
    earlier_devices.clear();
  }
  /// Puts an earlier record of the job before this one, unless it has metered something else.
  void prepend(const Profiled& earlier);
};

/// The power of a run's GPUs, or without any of all that counts in its total. None without
/// readings.
std::optional<Profiled> profile_of(const run::Run& run);

/// The shortest window over which the run's mean power is known: the sensor's own; two readings of
/// a counter; ten of a sensor that shows a moment and leaves out what was between.
base::Seconds least_window(const Profiled& run);

/// Mean watts of a device, window after window. What a sensor has averaged already is averaged less
/// on top, so that the two together are as wide as the window (by their variance). NaN where
/// nobody measured.
std::vector<double> watts_over(const Profiled& run, base::Seconds window);

/// How strongly power fluctuates at each frequency.
struct Spectrum {
  std::vector<double> hertz;    ///< above 0
  std::vector<double> density;  ///< watts a square root of a hertz
  double strongest_period;      ///< seconds
};

/// By P. D. Welch, "The use of fast Fourier transform for the estimation of power spectra", IEEE
/// Trans. Audio Electroacoust. 15, 1967: segments that overlap by half, under a Hann window. None
/// of fewer than 32 values.
std::optional<Spectrum> spectrum(std::span<const double> watts, base::Seconds step);

/// How often power falls below `watts`, having been above.
int dips(std::span<const double> values, double watts);

/// The value below which this part of the ordered values lies.
double quantile(std::span<const double> ordered, double part);

}  // namespace parajoule::report

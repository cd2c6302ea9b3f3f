#pragma once

// What comes before a run: the machine cools down, and is metered while it idles.

#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "metering/meter/source.h"
#include "metering/meter/watchdog.h"
#include "runs/launch/process.h"
#include "runs/launch/signals.h"
#include "runs/study/runs.h"
#include "runs/study/study.h"

namespace parajoule::cli {

/// The thermometers of this machine.
class Thermometers {
 public:
  Thermometers();  ///< Throws Error{environment} if there is none.
  explicit Thermometers(std::vector<std::unique_ptr<meter::Source>> sources);

  /// In degrees Celsius; none if no sensor answers.
  std::optional<double> warmest() const;

 private:
  mutable meter::Watchdog watchdog_;
  std::vector<std::unique_ptr<meter::Source>> sources_;
};

enum class Rested { enough = 1, still_warm, interrupted };

/// Waits as the study says. `warmest`: looked at every `look_again`, if the study names a
/// temperature.
Rested rest(const study::Study& study, const std::function<std::optional<double>()>& warmest,
            launch::Signals& signals, base::Seconds look_again = base::Seconds(1));

/// `parajoule measure` of nothing, into a folder beside the run's record.
launch::Command idle_command(const study::Study& study, const study::Run& run);

/// What it found, as settings of the run's record: `study.idle_watts.measured` and the like. Empty
/// if nothing was metered.
std::map<std::string, std::string> idle_settings(const study::Run& run);

/// Of what is now in the run's record.
void forget_idle(const study::Run& run);

}  // namespace parajoule::cli

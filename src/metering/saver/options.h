#pragma once

#include <optional>
#include <string>

#include "metering/meter/limit_command.h"

namespace parajoule::saver {

/// `--save-energy` and `--set-limit-with` as they were typed. The functions throw Error{usage}.
struct SavingOptions {
  std::optional<std::string> slowdown = {};
  std::optional<std::string> set_with = {};

  std::optional<double> percent() const;
  meter::LimitCommand command() const;
};

/// The seconds of a window: PARAJOULE_SAVING_WINDOW, or the usual ones. Throws Error{usage}.
double window_seconds();

}  // namespace parajoule::saver

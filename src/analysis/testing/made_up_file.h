#pragma once

// What the tests of this folder share.

#include <cmath>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/importers/formats.h"
#include "base/error.h"

namespace parajoule::importers {

/// What a file with this text is read as.
inline OldFile read_text(std::string_view text, const std::string& name = "old.csv",
                         double zone = 0) {
  return read(text, name, zone).file;
}

/// The values of a source with their moments; gaps left out.
inline std::vector<std::pair<double, double>> values_of(const OldRun& run, int source) {
  std::vector<std::pair<double, double>> values;
  for (const store::Reading& reading : run.readings)
    if (reading.source == source && reading.value)
      values.emplace_back(reading.seconds.count(), *reading.value);
  return values;
}

inline std::vector<std::string> gaps_of(const OldRun& run, int source) {
  std::vector<std::string> gaps;
  for (const store::Reading& reading : run.readings)
    if (reading.source == source && reading.gap) gaps.push_back(*reading.gap);
  return gaps;
}

/// The tool's energy of a source, or of the run; not a number: none.
inline double theirs_of(const OldRun& run, std::optional<int> source = {}) {
  for (const Theirs& theirs : run.theirs)
    if (theirs.source == source && theirs.energy) return theirs.energy->value;
  return std::nan("");
}

/// What is said of a text that is refused; empty: it is not.
inline std::string refusal_of(std::string_view text) {
  try {
    read_text(text);
  } catch (const base::Error& error) {
    return error.what();
  }
  return "";
}

}  // namespace parajoule::importers

#pragma once

// For fuzz targets: whatever a file held, a record takes the rows that were made of it.

#include <cmath>
#include <cstdlib>

#include "analysis/importers/old_run.h"

namespace parajoule::importers {

inline void claim(bool holds) {
  if (!holds) std::abort();
}

inline void claim_sound(const OldRun& run) {
  claim(!run.nodes.empty() && !run.sources.empty());
  for (std::size_t i = 0; i < run.sources.size(); ++i) {
    const store::Source& source = run.sources[i];
    claim(source.source == int(i) && !source.covers.empty() && !source.device.empty());
    claim(source.label == store::Label::measured || !source.formula.value_or("").empty());
  }
  for (const store::Reading& reading : run.readings) {
    claim(reading.source >= 0 && std::size_t(reading.source) < run.sources.size());
    claim(reading.value.has_value() != !reading.gap.value_or("").empty());
    claim(std::isfinite(reading.seconds.count()) && std::isfinite(reading.value.value_or(0)));
  }
  for (const store::Phase& phase : run.phases) claim(phase.end >= phase.begin);
  for (const Theirs& theirs : run.theirs)
    claim(!theirs.energy || std::isfinite(theirs.energy->value));
}

inline void claim_sound(const OldFile& file) {
  claim(!file.runs.empty() && !file.definition.counts.empty());
  for (const OldRun& run : file.runs) claim_sound(run);
}

}  // namespace parajoule::importers

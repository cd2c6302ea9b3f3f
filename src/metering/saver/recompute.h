#pragma once

// The energies of the windows of `--save-energy`, computed again from a record's readings.

#include <cstddef>
#include <optional>
#include <vector>

#include "metering/store/reader.h"

namespace parajoule::saver {

struct RecomputedWindows {
  std::vector<store::Setting> settings;  ///< all of the record, with the new energies
  bool lacks_nodes = false;              ///< Some windows are of nodes that the record lacks.
  /// Windows from then on keep their stored energy, because the readings are thinned.
  std::optional<base::Seconds> thinned_from = {};
};

/// Holds about `most_rows` readings at a time. One pass is enough if the sources of each node take
/// turns in the table. A damaged round stays as it is.
RecomputedWindows with_recomputed_windows(const store::Reader& record,
                                          std::size_t most_rows = 500'000);

}  // namespace parajoule::saver

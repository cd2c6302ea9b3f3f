#pragma once

// Where in which file the states of a series lie.

#include <optional>

#include "training/weather/joined.h"
#include "training/weather/series_index.h"

namespace parajoule::weather {

struct Layout {
  struct Place {
    std::optional<std::size_t> file = {};  ///< of `files`; none: some variable is not there
    std::int64_t offset = 0;
  };
  std::vector<SeriesIndex::File> files = {};
  std::vector<Place> places = {};  ///< by step
  std::int64_t state_bytes = 0;
  std::vector<std::int64_t> planes = {};
};

/// Of files that hold all values already as training reads them; nothing if one does not.
std::optional<Layout> layout_in_place(const Joined& joined);

/// Of one file `name`, to be written, whose first state begins at `begin`.
Layout layout_of_copy(const Joined& joined, const std::string& name, std::int64_t begin);

/// `index` with files, planes and runs: of the steps that are `used`.
void set_runs(SeriesIndex& index, const Layout& layout, const std::vector<bool>& used,
              const std::function<Period(std::int64_t)>& period_of);

}  // namespace parajoule::weather

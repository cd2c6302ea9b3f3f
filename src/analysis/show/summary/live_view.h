#pragma once

// What `runs watch` shows of a run at one moment.

#include <string>

#include "analysis/run/recent.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

struct LiveView {
  const run::Run& run;
  const run::Recent& recent;
  base::Seconds age{0};  ///< since the record was last written

  /// Returns at most `lines` lines of at most `columns`.
  std::string screen(terminal::Look look, std::size_t columns, std::size_t lines) const;
  /// Returns one line, for a pipe.
  std::string line() const;
};

}  // namespace parajoule::summary

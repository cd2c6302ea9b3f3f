#pragma once

// How far a long pass over data is: one line that is rewritten in a terminal, and a line now and
// then in a pipe. A short pass shows nothing.

#include <cstdint>
#include <string>

#include "base/quantity.h"
#include "runs/terminal/live.h"

namespace parajoule::terminal {

/// A screen that writes to standard error, so that results stay apart from progress.
Screen standard_error();

class ByteProgress {
 public:
  /// `what` begins the line, as in "tokenizing".
  ByteProgress(Screen screen, std::string what, std::int64_t total_bytes);
  /// The line of a terminal is erased.
  ~ByteProgress();
  ByteProgress(const ByteProgress&) = delete;
  ByteProgress& operator=(const ByteProgress&) = delete;

  void add(std::int64_t bytes);

 private:
  Screen screen_;
  std::string what_;
  std::int64_t total_, done_ = 0;
  bool in_terminal_, drawn_ = false;
  base::Seconds begun_, shown_at_;
};

}  // namespace parajoule::terminal

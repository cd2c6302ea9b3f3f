#pragma once

// How far a long task is: one line that is rewritten in a terminal, and a line now and
// then in a pipe. A short task shows nothing.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/quantity.h"
#include "runs/terminal/live.h"

namespace parajoule::terminal {

/// A screen that writes to standard error, so that results stay apart from progress.
Screen standard_error();

/// A line of a terminal that each text replaces, and that is erased in the end. A pipe gets
/// nothing.
class StatusLine {
 public:
  explicit StatusLine(Screen screen) : screen_(std::move(screen)) {}
  ~StatusLine();
  StatusLine(const StatusLine&) = delete;
  StatusLine& operator=(const StatusLine&) = delete;

  /// `text` is cut to the terminal's width.
  void show(std::string_view text);

 private:
  Screen screen_;
  bool drawn_ = false;
};

class Progress {
 public:
  enum class Unit : std::uint8_t { bytes, runs };

  /// `what` begins the line, as in "tokenizing".
  Progress(Screen screen, std::string what, std::int64_t total, Unit unit = Unit::bytes);

  void add(std::int64_t count) { advance_to(done_ + count); }
  void advance_to(std::int64_t done);

 private:
  std::string with_unit(double count) const;

  Screen screen_;
  StatusLine line_;
  std::string what_;
  std::int64_t total_, done_ = 0;
  Unit unit_;
  bool in_terminal_;
  base::Seconds begun_, shown_at_;
};

}  // namespace parajoule::terminal

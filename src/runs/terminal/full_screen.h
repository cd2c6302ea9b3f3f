#pragma once

// The whole terminal of standard output, for a view that is drawn again and again.

#include <cstddef>
#include <optional>
#include <string_view>

#include <signal.h>
#include <termios.h>

#include "base/descriptor.h"
#include "base/quantity.h"

namespace parajoule::terminal {

/// Uses the alternate screen. The terminal is as before afterwards, and also during Ctrl-Z.
class FullScreen {
 public:
  FullScreen();
  ~FullScreen();
  FullScreen(const FullScreen&) = delete;
  FullScreen& operator=(const FullScreen&) = delete;

  struct Size {
    std::size_t columns, lines;
  };
  static Size size();

  static void draw(std::string_view text);

  /// Returns false if the user has pressed q or Ctrl-C. It returns early if the size has changed.
  bool wait(base::Seconds time);

 private:
  void enter();
  void leave();

  sigset_t signals_before_{};
  base::Descriptor signals_;
  std::optional<termios> keyboard_before_;
};

}  // namespace parajoule::terminal

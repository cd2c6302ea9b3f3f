#include "runs/terminal/progress.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <unistd.h>

#include "runs/terminal/numbers.h"
#include "runs/terminal/terminal.h"

namespace parajoule::terminal {

Screen standard_error() {
  Screen screen = standard_output();
  screen.write = [warn = screen.warn](std::string_view text) {
    warn(text);
    return true;
  };
  screen.columns = []() -> std::optional<std::size_t> {
    if (!is_terminal(STDERR_FILENO)) return {};
    return width_of(STDERR_FILENO, 80);
  };
  return screen;
}

ByteProgress::ByteProgress(Screen screen, std::string what, std::int64_t total_bytes)
    : screen_(std::move(screen)),
      what_(std::move(what)),
      total_(total_bytes),
      in_terminal_(screen_.columns().has_value()),
      begun_(screen_.now()),
      shown_at_(begun_) {}

ByteProgress::~ByteProgress() {
  if (drawn_) screen_.write("\r\033[K");
}

void ByteProgress::add(std::int64_t bytes) {
  constexpr base::Seconds between_frames{0.5};
  done_ += bytes;
  const base::Seconds now = screen_.now(), taken = now - begun_;
  // Lines in a pipe become rarer, so that a pass of hours does not fill a log.
  const base::Seconds pause =
      in_terminal_ ? between_frames : std::max(Live::between_lines, taken / 10);
  if (now - shown_at_ < pause || done_ == 0 || done_ >= total_) return;
  shown_at_ = now;
  const double part = double(done_) / double(total_);
  const std::string line = fmt::format(
      "{}: {} % of {}, {}, {} left", what_, int(100 * part), amount(double(total_), "B"),
      amount(double(done_) / taken.count(), "B/s"), spoken(taken * (1 / part - 1)));
  drawn_ = in_terminal_;
  screen_.write(in_terminal_ ? "\r\033[K" + line.substr(0, screen_.columns().value_or(80) - 1)
                             : "parajoule: " + line + '\n');
}

}  // namespace parajoule::terminal

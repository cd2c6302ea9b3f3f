#include "runs/terminal/progress.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <unistd.h>

#include "runs/terminal/numbers.h"
#include "runs/terminal/table.h"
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

StatusLine::~StatusLine() {
  if (drawn_) screen_.write("\r\033[K");
}

void StatusLine::show(std::string_view text) {
  const auto columns = screen_.columns();
  if (!columns || text.empty()) return;
  screen_.write("\r\033[K" + cut(shown(text), *columns - 1));
  drawn_ = true;
}

Progress::Progress(Screen screen, std::string what, std::int64_t total, Unit unit)
    : screen_(std::move(screen)),
      line_(screen_),
      what_(std::move(what)),
      total_(total),
      unit_(unit),
      in_terminal_(screen_.columns().has_value()),
      begun_(screen_.now()),
      shown_at_(begun_) {}

std::string Progress::with_unit(double count) const {
  return unit_ == Unit::bytes ? amount(count, "B") : fmt::format("{:.0f} runs", count);
}

void Progress::advance_to(std::int64_t done) {
  constexpr base::Seconds between_frames{0.5};
  done_ = done;
  const base::Seconds now = screen_.now(), taken = now - begun_;
  // Lines in a pipe become rarer, so that a pass of hours does not fill a log.
  const base::Seconds pause =
      in_terminal_ ? between_frames : std::max(Live::between_lines, taken / 10);
  if (now - shown_at_ < pause || done_ == 0 || done_ >= total_) return;
  shown_at_ = now;
  const double part = double(done_) / double(total_);
  const std::string text = fmt::format(
      "{}: {} % of {}, {}/s, {} left", what_, int(100 * part), with_unit(double(total_)),
      with_unit(double(done_) / taken.count()), spoken(taken * (1 / part - 1)));
  if (in_terminal_)
    line_.show(text);
  else
    screen_.write("parajoule: " + text + '\n');
}

}  // namespace parajoule::terminal

#include "runs/terminal/full_screen.h"

#include <array>
#include <string>

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

namespace parajoule::terminal {

FullScreen::FullScreen() {
  sigset_t wanted;
  sigemptyset(&wanted);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGTSTP, SIGWINCH})
    sigaddset(&wanted, signal);
  signals_ = base::Descriptor(signalfd(-1, &wanted, SFD_CLOEXEC));
  pthread_sigmask(SIG_BLOCK, signals_ >= 0 ? &wanted : nullptr, &signals_before_);
  enter();
}

FullScreen::~FullScreen() {
  leave();
  pthread_sigmask(SIG_SETMASK, &signals_before_, nullptr);
}

void FullScreen::enter() {
  if (termios keyboard{};
      tcgetpgrp(STDIN_FILENO) == getpgrp() && tcgetattr(STDIN_FILENO, &keyboard) == 0) {
    keyboard_before_ = keyboard;
    keyboard.c_lflag &= ~tcflag_t(ICANON | ECHO);
    tcsetattr(STDIN_FILENO, TCSANOW, &keyboard);
  }
  base::write_all(STDOUT_FILENO, "\x1b[?1049h\x1b[?25l");
}

void FullScreen::leave() {
  base::write_all(STDOUT_FILENO, "\x1b[?25h\x1b[?1049l");
  if (keyboard_before_) tcsetattr(STDIN_FILENO, TCSANOW, &*keyboard_before_);
  keyboard_before_.reset();
}

FullScreen::Size FullScreen::size() {
  winsize window{};
  if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) != 0 || window.ws_col == 0 || window.ws_row == 0)
    return {80, 24};
  return {window.ws_col, window.ws_row};
}

void FullScreen::draw(std::string_view text) {
  base::write_all(STDOUT_FILENO, "\x1b[H\x1b[J" + std::string(text));
}

bool FullScreen::wait(base::Seconds time) {
  std::array<pollfd, 2> files = {
      {{signals_, POLLIN, 0}, {keyboard_before_ ? STDIN_FILENO : -1, POLLIN, 0}}};
  if (poll(files.data(), files.size(), int(1000 * time.count())) <= 0) return true;
  if (files[0].revents == 0) {
    std::string keys(64, '\0');
    return read(STDIN_FILENO, keys.data(), keys.size()) > 0 && !keys.contains('q');
  }
  signalfd_siginfo signal{};
  if (read(signals_, &signal, sizeof signal) <= 0) return false;
  if (signal.ssi_signo != SIGTSTP) return signal.ssi_signo == SIGWINCH;
  leave();
  kill(getpid(), SIGSTOP);
  enter();
  return true;
}

}  // namespace parajoule::terminal

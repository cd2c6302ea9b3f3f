#include "runs/terminal/terminal.h"

#include <cstdlib>
#include <functional>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace parajoule::terminal {
namespace terminal_test {

/// The side of a new terminal that programs write to.
int terminal(unsigned short columns) {
  const int master = posix_openpt(O_RDWR | O_NOCTTY);
  EXPECT_EQ(grantpt(master), 0);
  EXPECT_EQ(unlockpt(master), 0);
  const int slave = open(ptsname(master), O_RDWR | O_NOCTTY);
  const winsize size{.ws_row = 0, .ws_col = columns, .ws_xpixel = 0, .ws_ypixel = 0};
  EXPECT_EQ(ioctl(slave, TIOCSWINSZ, &size), 0);
  return slave;
}

/// The status of a process whose standard output is `output`.
int in_a_process(int output, const std::function<int()>& body) {
  const pid_t child = fork();
  if (child == 0) {
    dup2(output, STDOUT_FILENO);
    _exit(body());
  }
  int status = 0;
  waitpid(child, &status, 0);
  return WEXITSTATUS(status);
}

bool seen(int output) {
  return in_a_process(output, [] { return int(is_terminal(STDOUT_FILENO)); }) == 1;
}

/// The same of a rank that a launcher gives a terminal without a size.
bool seen_through_launcher(int output) {
  return in_a_process(output, [] {
           return in_a_process(terminal(0), [] { return int(is_terminal(STDOUT_FILENO)); });
         }) == 1;
}

TEST(Terminal, IsWhereAPersonReads) {
  const int file = open("/dev/null", O_WRONLY);
  EXPECT_TRUE(seen(terminal(80)));
  EXPECT_FALSE(seen(file));
  EXPECT_TRUE(seen_through_launcher(terminal(80)));
  EXPECT_FALSE(seen_through_launcher(file)) << "mpirun parajoule train > log";
}

}  // namespace terminal_test
}  // namespace parajoule::terminal

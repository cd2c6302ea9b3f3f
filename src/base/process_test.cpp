#include "base/process.h"

#include <cerrno>
#include <csignal>
#include <cstdlib>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/descriptor.h"

namespace parajoule::base {
namespace process_test {

void nothing() {}

std::string output_of(const std::vector<std::string>& words, const Variables& variables = {},
                      const std::function<void()>& prepare = nothing) {
  int ends[2];
  EXPECT_EQ(pipe2(ends, O_CLOEXEC), 0);
  const pid_t child = start_program(words, variables, [&] {
    dup2(ends[1], STDOUT_FILENO);
    prepare();
  });
  close(ends[1]);
  std::string output = read_all(ends[0]);
  close(ends[0]);
  EXPECT_EQ(child > 0 ? wait_for(child) : -1, 0);
  return output;
}

TEST(StartProgram, AddsAndReplacesVariablesInTheChildOnly) {
  setenv("PROCESS_TEST_KEPT", "a", 1);
  setenv("PROCESS_TEST_SET", "old", 1);
  EXPECT_EQ(output_of({"printenv", "PROCESS_TEST_KEPT", "PROCESS_TEST_SET", "PROCESS_TEST_NEW"},
                      {{"PROCESS_TEST_SET", "b"}, {"PROCESS_TEST_NEW", "c"}}),
            "a\nb\nc\n");
  EXPECT_STREQ(std::getenv("PROCESS_TEST_SET"), "old");
}

TEST(StartProgram, GivesTheExitStatus) {
  const int status = wait_for(start_program({"sh", "-c", "exit 7"}, {}, nothing));
  EXPECT_EQ(WEXITSTATUS(status), 7);
}

TEST(StartProgram, SaysWhyAProgramDoesNotStart) {
  EXPECT_EQ(start_program({"sh"}, {{"PATH", "/absent"}}, nothing), -1);
  EXPECT_EQ(errno, ENOENT);
  EXPECT_EQ(start_program({"/dev/null"}, {}, nothing), -1);
  EXPECT_EQ(errno, EACCES);
}

TEST(StartProgram, PassesOnTheSignalMaskUnlessItIsCleared) {
  sigset_t hangup, before;
  sigemptyset(&hangup);
  sigaddset(&hangup, SIGHUP);
  pthread_sigmask(SIG_SETMASK, &hangup, &before);
  const std::vector<std::string> mask = {"grep", "SigBlk", "/proc/self/status"};
  EXPECT_EQ(output_of(mask), "SigBlk:\t0000000000000001\n");
  EXPECT_EQ(output_of(mask, {}, unblock_signals), "SigBlk:\t0000000000000000\n");
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

TEST(StartProgram, RedirectsAFile) {
  EXPECT_EQ(output_of({"head", "-c", "100000"}, {},
                      [] { redirect(STDIN_FILENO, "/dev/zero", O_RDONLY); }),
            std::string(100'000, '\0'));
  EXPECT_FALSE(redirect(STDIN_FILENO, "/absent/file", O_RDONLY));
}

TEST(ExecProgram, LeavesOurEnvironmentIfItFails) {
  EXPECT_EQ(exec_program({"/absent/program"}, {{"PROCESS_TEST_EXEC", "1"}}), ENOENT);
  EXPECT_EQ(std::getenv("PROCESS_TEST_EXEC"), nullptr);
}

}  // namespace process_test
}  // namespace parajoule::base

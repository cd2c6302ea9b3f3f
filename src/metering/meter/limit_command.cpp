#include "metering/meter/limit_command.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <system_error>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/process.h"
#include "base/secrets.h"
#include "base/shell.h"

namespace parajoule::meter {
namespace {

std::optional<int> status_within(pid_t child, std::chrono::seconds time) {
  const auto end = std::chrono::steady_clock::now() + time;
  for (int status = 0; std::chrono::steady_clock::now() < end; poll(nullptr, 0, 2))
    if (waitpid(child, &status, WNOHANG) != 0) return status;
  return {};
}

}  // namespace

std::optional<std::string> run_limit_command(LimitCommand command, const std::string& uuid,
                                             base::Watts limit) {
  constexpr std::chrono::seconds patience{10}, grace{1};
  const std::string name = fmt::format("`{}`", base::without_secrets(base::shell_command(command)));
  command.insert(command.end(), {uuid, fmt::format("{:.7g}", limit.value)});
  const base::Descriptor output(memfd_create("output", MFD_CLOEXEC));  // A pipe could fill up.
  const auto prepare = [&] {
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGTERM);  // It must not set a limit after somebody has restored it.
    base::unblock_signals();
    dup2(output, STDOUT_FILENO);
    dup2(output, STDERR_FILENO);
    base::redirect(STDIN_FILENO, "/dev/null", O_RDONLY);
  };
  const pid_t child = output >= 0 ? base::start_program(command, {}, prepare) : -1;
  if (child < 0)
    return fmt::format("cannot start {}: {}", name, std::generic_category().message(errno));
  const auto status = status_within(child, patience);
  if (status == 0) return {};
  if (!status) {
    kill(-child, SIGTERM);  // sudo passes it on to its command, which we may not signal.
    status_within(child, grace);
    kill(-child, SIGKILL);
    status_within(child, grace);
    return fmt::format("{} did not end within {} s", name, patience.count());
  }
  constexpr off_t shown = 200;
  lseek(output, std::max<off_t>(0, lseek(output, 0, SEEK_END) - shown), SEEK_SET);
  std::string said = base::read_all(output);
  said.erase(said.find_last_not_of('\n') + 1);
  std::ranges::replace(said, '\n', ' ');
  return fmt::format("{} failed{}{}", name, said.empty() ? "" : ": ", said);
}

}  // namespace parajoule::meter

#include "metering/measure/command.h"

#include <cerrno>
#include <cstring>
#include <utility>

#include <fmt/format.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/process.h"
#include "base/secrets.h"

namespace parajoule::measure {
namespace {

constexpr int no_such_program = 127;
constexpr int no_program = 126;
constexpr int no_environment = 3;

int status_for(int code) {
  if (code == EAGAIN || code == ENOMEM || code == EMFILE || code == ENFILE) return no_environment;
  return code == ENOENT ? no_such_program : no_program;
}

base::Seconds time_of_children() {
  rusage usage{};
  getrusage(RUSAGE_CHILDREN, &usage);
  const auto seconds = [](const timeval& time) {
    return base::Seconds(double(time.tv_sec) + 1e-6 * double(time.tv_usec));
  };
  return seconds(usage.ru_utime) + seconds(usage.ru_stime);
}

}  // namespace

NotStarted::NotStarted(const std::string& program, int error_number)
    : base::Error(base::Fault::environment,
                  fmt::format("cannot start '{}': {}", base::without_secrets(program),
                              std::strerror(error_number))),
      status(status_for(error_number)),
      code(error_number) {}

bool NotStarted::for_want_of_room() const { return status == no_environment; }

Command::Command(const std::vector<std::string>& given,
                 const std::map<std::string, std::string>& more, const Inherited& inherited,
                 Witness& witness)
    : witness_(witness) {
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  process_ = base::start_program(given, more, [&] { give_signals(inherited); });
  if (process_ < 0) throw NotStarted(given[0], errno);
}

void Command::take_our_place(const std::vector<std::string>& given, const Inherited& inherited) {
  give_signals(inherited);
  throw NotStarted(given[0], base::exec_program(given));
}

std::optional<Ended> Command::ended() const {
  if (!status_) return {};
  Ended ended{.cpu = time_of_children()};
  if (WIFSIGNALED(*status_)) {
    ended.signal = WTERMSIG(*status_);
    ended.status = 128 + WTERMSIG(*status_);
  } else {
    ended.status = WEXITSTATUS(*status_);
  }
  return ended;
}

void Command::take(const Signal& signal) {
  if (signal.number == SIGCHLD) return reap();
  if (signal.number == SIGCONT) stop_ = 0;
  if (asks_to_stop(signal.number)) stop_ = signal.number;
  const bool alone = signal.sent && !status_ && !witness_.got(signal.number);
  // `timeout` signals its child and then the group, so the second may be what the witness got.
  const bool is_double = std::exchange(doubled_, 0) == signal.number;
  if (signal.sent && !alone && signal.number < SIGRTMIN && is_pending(signal.number))
    doubled_ = signal.number;
  if (alone && !is_double && !superseded(signal.number)) {
    if (signal.with_value)
      sigqueue(process_, signal.number, signal.value);
    else
      kill(process_, signal.number);
  }
  stop_with_it();
}

void Command::reap() {
  int status = 0;
  for (pid_t process; (process = waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED)) > 0;)
    if (process == process_) note(status);
  stop_with_it();
}

void Command::note(int status) {
  if (WIFSTOPPED(status)) {
    stopped_ = true;
  } else if (WIFCONTINUED(status)) {
    stopped_ = false;  // and who asked us to stop may have done so since
  } else {
    status_ = status;
  }
}

/// Only if we were told to stop as well: whoever stops the command alone, to go on with it soon,
/// would not wake us.
void Command::stop_with_it() {
  if (!stopped_ || stop_ == 0 || status_ || superseded(stop_)) return;
  Signals::let_through(std::exchange(stop_, 0));  // here we lie until somebody wakes us
  stopped_ = false;
}

}  // namespace parajoule::measure

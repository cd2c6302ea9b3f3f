#include "metering/measure/command.h"

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <utility>

#include <fmt/format.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/process.h"
#include "base/secrets.h"
#include "metering/measure/hidden_torch.h"

namespace parajoule::measure {
namespace {

constexpr int no_such_program = 127;
constexpr int no_program = 126;
constexpr int no_environment = 3;
constexpr int first_look_milliseconds = 1000;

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

NotStarted::NotStarted(const std::string& program, int code)
    : base::Error(base::Fault::environment,
                  fmt::format("cannot start '{}': {}", base::without_secrets(program),
                              std::strerror(code))),
      status(status_for(code)) {}

bool NotStarted::for_want_of_room() const { return status == no_environment; }

Command::Command(const std::vector<std::string>& given,
                 const std::map<std::string, std::string>& more, const Inherited& inherited,
                 Signals& signals, Witness& witness, std::vector<pid_t> own)
    : signals_(signals), witness_(witness), own_(std::move(own)) {
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  give_room(inherited);
  keep_other_files(inherited);
  process_ = base::start_program(given, more, [&] { give_signals(inherited); });
  if (process_ < 0) throw NotStarted(given[0], errno);
  if (more.contains("PYTHONPATH")) looking_milliseconds_ = first_look_milliseconds;
}

void Command::take_our_place(const std::vector<std::string>& given, const Inherited& inherited) {
  give_room(inherited);
  keep_other_files(inherited);
  give_signals(inherited);
  throw NotStarted(given[0], base::exec_program(given));
}

Ended Command::wait(const std::function<void()>& on_term) {
  while (true) {
    const bool was_told = told_to_end_;
    while (const auto signal = signals_.next()) take(*signal);
    if (told_to_end_ && !was_told) on_term();
    if (status_) break;
    pollfd file{signals_.file(), POLLIN, 0};
    if (poll(&file, 1, looking_milliseconds_) == 0) look_for_torch();
  }
  own_.push_back(witness_.process());
  Ended ended{.cpu = time_of_children(), .left = left_behind(own_)};
  for (const Left& left : ended.left) ended.cpu += left.cpu;
  ended.told_to_end = told_to_end_;
  if (WIFSIGNALED(*status_)) {
    ended.signal = WTERMSIG(*status_);
    ended.status = 128 + WTERMSIG(*status_);
  } else {
    ended.status = WEXITSTATUS(*status_);
  }
  return ended;
}

/// The looks become rarer, and end after about an hour.
void Command::look_for_torch() {
  constexpr int longest_milliseconds = 2'000'000;
  const auto warning = look_for_hidden_torch(own_);
  if (warning && !warning->empty()) std::fputs(("parajoule: " + *warning + "\n").c_str(), stderr);
  const bool goes_on = !warning && looking_milliseconds_ < longest_milliseconds;
  looking_milliseconds_ = goes_on ? looking_milliseconds_ * 3 / 2 : -1;
}

void Command::take(const Signal& signal) {
  if (signal.number == SIGCHLD) return reap();
  if (signal.number == SIGCONT) stop_ = 0;
  if (signal.number == SIGTERM) told_to_end_ = true;
  if (asks_to_stop(signal.number)) stop_ = signal.number;
  const bool alone = signal.sent && !witness_.got(signal.number);
  if (alone && !status_ && !superseded(signal.number)) {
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

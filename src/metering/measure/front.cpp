#include "metering/measure/front.h"

#include <csignal>
#include <exception>
#include <new>
#include <optional>

#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/detach.h"
#include "base/process.h"
#include "metering/measure/gathering.h"

namespace parajoule::measure {
namespace {

using base::Seconds;

constexpr Seconds start_timeout{3.5}, limits_start_timeout{90};
/// Metering gets so much more time if a signal asks for an end when the command has ended.
constexpr Seconds grace_after_signal{3};
constexpr int tick_milliseconds = 100;

/// Standard error may block, even beyond the reach of SIGKILL, so a child writes to it.
void say_without_blocking(const std::string& text) {
  constexpr Seconds timeout{1};
  const std::string line = fmt::format("parajoule: {}\n", text);
  const pid_t child = fork();
  if (child == 0) {
    for (const int file : base::open_files())
      if (file != STDERR_FILENO) close(file);
    _exit(base::write_all(STDERR_FILENO, line) ? 0 : 1);
  }
  if (pollfd errors{STDERR_FILENO, POLLOUT, 0}; child < 0) {
    if (poll(&errors, 1, 0) == 1) base::write_all(STDERR_FILENO, line);
    return;
  }
  for (const Seconds deadline = monotonic_now() + timeout; monotonic_now() < deadline;) {
    if (waitpid(child, nullptr, WNOHANG) != 0) return;
    poll(nullptr, 0, 1);
  }
  kill(child, SIGKILL);
}

class Front {
 public:
  Front(const FrontJob& job, const MeteringProcess::Work& work)
      : job_(job), inherited_(inherited()), witness_(job.command), has_limits_(!job.needs_limits) {
    try {
      metering_.emplace(work, inherited_.files, std::vector{signals_.file(), witness_.file()});
    } catch (const std::exception& error) {
      why_unmetered_ = fmt::format("cannot start the process that meters: {}", error.what());
    }
  }

  int to_the_end() {
    const std::optional<int> refusal = await_start();
    const int status = refusal ? *refusal : run_command();
    try {
      end_metering(status);
      if (!last_words_.empty()) say_without_blocking(last_words_);
    } catch (const std::bad_alloc&) {
      return status;  // Only a message is lost.
    }
    // A shell ends its loop or script after Ctrl-C only if its command has died of that signal.
    if (state_.is_interrupted && state_.ended.signal == SIGINT) Signals::let_through(SIGINT);
    return status;
  }

 private:
  /// Returns a status if the command is not to be started.
  std::optional<int> await_start() {
    start_deadline_ = monotonic_now() + (has_limits_ ? start_timeout : limits_start_timeout);
    while (metering_ && metering_->is_at_work() && !may_start_ && !refusal_ &&
           monotonic_now() < start_deadline_ + start_delay_) {
      wait(tick_milliseconds);
      if (const int status = signals_.wants_end()) {
        last_words_ = "ended before the command was started";
        return status;
      }
    }
    wait(0);  // This process may have been suspended beyond the deadline.
    if (refusal_) return refusal_;
    if (has_limits_ && (!job_.needs_limits || metering_->is_at_work())) return {};
    last_words_ = "the command was not started, because its power limits could not be set";
    return no_limits_status;
  }

  /// Where a command has room without us, it has it: first that of the metering, then our own.
  int run_command() {
    try {
      if (metering_) {
        try {
          return follow_command();
        } catch (const NotStarted& error) {
          if (!error.for_want_of_room() || job_.needs_limits) throw;
          why_unmetered_ = error.what();
          state_.start_error = error.code;
          end_metering(error.status);
        }
      }
      return run_unmetered();
    } catch (const NotStarted& error) {
      state_.start_error = error.code;
      last_words_ = error.what();
      return error.status;
    }
  }

  int run_unmetered() {
    say_without_blocking(why_unmetered_ + "; nothing is metered");
    const pid_t witness = witness_.process();
    witness_.end();
    if (witness > 0) base::wait_for(witness);
    Command::take_our_place(job_.command, inherited_);
  }

  int follow_command() {
    const Seconds begin = monotonic_now();
    Command command(job_.command, variables_, inherited_, witness_);
    state_.begin = begin;
    tell_state();
    let_go(inherited_, {});
    while (true) {
      while (const auto signal = signals_.next()) {
        if (signal->number == SIGTERM && !std::exchange(state_.told_to_end, true)) tell_state();
        state_.is_interrupted |= signal->number == SIGINT;
        command.take(*signal);
        if (const auto ended = command.ended()) return (state_.ended = *ended).status;
      }
      wait(-1);
    }
  }

  void end_metering(int status) {
    if (!metering_) return;
    state_.end = monotonic_now();
    state_.ended.status = status;
    tell_state();
    // A SIGSTOP to the whole group may have been undone for this process alone.
    if (metering_->is_at_work()) kill(metering_->process(), SIGCONT);
    await_metering(*metering_);
    const bool is_abandoned = metering_->is_at_work();
    const bool has_died = !is_abandoned && !metering_->has_finished();
    metering_.reset();
    if (is_abandoned || has_died)
      say_without_blocking(fmt::format(
          "{} {}; `parajoule runs list` shows what was recorded", stage_.text.data(),
          has_died ? "ended early, because its process was killed" : "hangs, and was abandoned"));
  }

  void await_metering(const MeteringProcess& metering) {
    Progress progress(metering.process());
    std::optional<Seconds> deadline;
    while (metering.is_at_work() || metering.has_output()) {
      if (wait(tick_milliseconds)) progress.renew();
      if (signals_.wants_end() && !deadline) deadline = monotonic_now() + grace_after_signal;
      if (progress.has_stalled(stage_.seconds) || (deadline && monotonic_now() > *deadline)) return;
    }
  }

  void tell_state() {
    state_.witness = witness_.process();
    if (metering_) metering_->tell(state_);
  }

  /// Waits for a signal or for the metering, and returns whether that has done anything.
  bool wait(int timeout_milliseconds) {
    if (!metering_) {
      pollfd file{signals_.file(), POLLIN, 0};
      poll(&file, 1, timeout_milliseconds);
      return false;
    }
    bool has_news = metering_->wait(signals_.file(), timeout_milliseconds);
    for (; const auto notice = metering_->next_notice(); has_news = true) take(*notice);
    return has_news;
  }

  void take(const Notice& notice) {
    using enum Notice::Kind;
    if (notice.kind == begin_stage) stage_ = notice;
    if (notice.kind == done) stage_.seconds = stall_timeout;
    if (state_.begin) return;
    if (notice.kind == give_regions) variables_["PARAJOULE_REGIONS"] = notice.text.data();
    if (notice.kind == give_python_hook) {
      const std::string others = base::environment("PYTHONPATH").value_or("");
      variables_["PYTHONPATH"] = notice.text.data() + (others.empty() ? "" : ":" + others);
    }
    if (notice.kind == delay_start) start_delay_ += notice.seconds;
    if (notice.kind == confirm_limits && !std::exchange(has_limits_, true))
      start_deadline_ = monotonic_now() + start_timeout;
    if (notice.kind == allow_start) may_start_ = true;
    if (notice.kind == refuse_start) refusal_ = notice.status;
  }

  const FrontJob& job_;
  const Inherited inherited_;  ///< It is first, before anything is held back or opened.
  Signals signals_;
  Witness witness_;
  std::optional<MeteringProcess> metering_;
  CommandState state_;
  base::Variables variables_;
  Notice stage_{.seconds = stall_timeout, .text = {"metering"}};
  Seconds start_deadline_{0}, start_delay_{0};
  bool has_limits_, may_start_ = false;
  std::optional<int> refusal_;
  std::string why_unmetered_, last_words_;
};

}  // namespace

int run_front(const FrontJob& job, const MeteringProcess::Work& metering) {
  return Front(job, metering).to_the_end();
}

}  // namespace parajoule::measure

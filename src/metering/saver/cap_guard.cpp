#include "metering/saver/cap_guard.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/detach.h"
#include "base/error.h"
#include "metering/meter/power_cap.h"
#include "metering/meter/timed_call.h"
#include "metering/saver/messages.h"

namespace parajoule::saver {
namespace {

using Task = GuardRequest::Task;

constexpr std::size_t longest_message = 1 << 14;
/// A parent that is silent for so long may be suspended, so its limits are lifted.
constexpr int lease_milliseconds = 30'000;
/// The first requests load the driver, and a site's command may take 10 s for each of its calls.
constexpr base::Seconds long_timeout{60}, short_timeout{10};
/// A job that ends so soon after its cap was lifted has still run under that cap.
constexpr base::Seconds negligible_tail{2};

base::Seconds steady_now() { return std::chrono::steady_clock::now().time_since_epoch(); }

/// One message of a socket that keeps them apart; empty if its other end is closed.
std::string message_from(int line) {
  std::array<char, longest_message> bytes{};
  ssize_t count = 0;
  do {
    count = recv(line, bytes.data(), bytes.size(), 0);
  } while (count < 0 && errno == EINTR);
  return {bytes.data(), std::size_t(std::max<ssize_t>(count, 0))};
}

void send_message(int line, std::string_view text) {
  send(line, text.data(), text.size(), MSG_NOSIGNAL);
}

/// The guard's process.
class Holder {
 public:
  Holder(CapGuard::Wanted wanted, meter::Options options, pid_t job_root)
      : wanted_(std::move(wanted)), options_(std::move(options)), job_root_(job_root) {}

  /// Until the parent says so, or is gone.
  void serve(int line) {
    while (true) {
      pollfd file{line, POLLIN, 0};
      while (poll(&file, 1, lease_milliseconds) == 0) answer({Task::vary});
      const auto request = decoded<GuardRequest>(message_from(line));
      if (!request || request->task == Task::leave) return;
      send_message(line, encoded(answer(*request)));
    }
  }

 private:
  GuardAnswer answer(const GuardRequest& request) {
    try {
      return carry_out(request);
    } catch (const base::Error& error) {
      std::string why = error.what();
      if (request.task == Task::cap || request.task == Task::claim)  // It has no other message.
        for (const std::string& line : restore()) why += "; " + line;
      return {.error = why, .fault = error.fault};
    }
  }

  GuardAnswer carry_out(const GuardRequest& request) {
    switch (request.task) {
      case Task::restore:
        return {.lines = restore()};
      case Task::cap:
        if (wanted_.cap) cap_.emplace(*wanted_.cap, options_, folder_, wanted_.command);
        break;
      case Task::doubt:
        return {.lines = {doubt()}};
      case Task::lift_cap:
        if (cap_) lifted_ = {cap_->change(), steady_now()};
        cap_.reset();
        break;
      case Task::claim:
        return {.gpus = claim(request)};
      case Task::find_job:
        if (!varying_) break;
        varying_->add_job_variable("PARAJOULE_REGIONS", request.steps);
        return {.places = varying_->find_job()};
      case Task::use:
        if (!varying_) break;
        varying_->add_job_variable("PARAJOULE_REGIONS", request.steps);
        varying_->use(request.places);
        break;
      case Task::vary:
        if (!varying_) break;
        return {.state = varying_->vary(request.limits, steady_now())};
      case Task::release:
      case Task::leave:
        varying_.reset();
    }
    return {};
  }

  std::vector<std::string> restore() const {
    return meter::restore_power_limits(options_, folder_, wanted_.command);
  }

  std::string doubt() const {
    if (cap_) return cap_->change();
    if (lifted_.change.empty() && steady_now() > lifted_.at + negligible_tail)
      return "it was lifted when the job was told to end";
    return lifted_.change;
  }

  std::vector<meter::VisibleGpu> claim(const GuardRequest& request) {
    auto& ranks = options_.gpu_variables.emplace();
    for (const std::string& visible : request.visible) ranks.push_back({.cuda = visible});
    const meter::VaryingLimits::Job job{.root = job_root_, .own_processes = request.own_processes};
    return varying_.emplace(job, options_, folder_, wanted_.command).visible();
  }

  struct Lifted {
    std::string change;  ///< of the cap until then
    base::Seconds at{0};
  };

  const CapGuard::Wanted wanted_;
  meter::Options options_;
  const pid_t job_root_;
  const std::filesystem::path folder_ = meter::power_caps_folder();
  std::optional<meter::PowerCap> cap_;
  Lifted lifted_;
  std::optional<meter::VaryingLimits> varying_;
};

}  // namespace

CapGuard::CapGuard(Wanted wanted, meter::Options options)
    : wanted_(std::move(wanted)), options_(std::move(options)) {
  const bool stays = wanted_.cap || wanted_.varies;
  if (!stays && !meter::any_power_cap(meter::power_caps_folder())) return;
  try {
    start();
    if (process_ < 0)
      throw base::Error(base::Fault::environment,
                        std::string("cannot set the power cap: ") + std::strerror(errno));
    troubles_ = ask({Task::restore}).lines;
    ask({Task::cap});
  } catch (const base::Error&) {
    stop();
    if (stays) throw;
  }
  if (!stays) stop();
}

// NOLINTNEXTLINE(bugprone-exception-escape): the request to leave is a constant, which encodes.
CapGuard::~CapGuard() { stop(); }

void CapGuard::start() {
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0) return;
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t job_root = wanted_.job_root.value_or(getpid());
  process_ = fork();
  if (process_ == 0) {
    close(ends[0]);
    base::detach(ends[1]);
    signal(SIGCHLD, SIG_DFL);  // If it were ignored, a command's status would be lost.
    try {
      Holder(wanted_, options_, job_root).serve(ends[1]);
    } catch (const std::exception&) {
      _exit(1);  // the parent gets no answer, and says so
    }
    _exit(0);
  }
  const int code = errno;
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  close(ends[1]);
  // If a standard stream is closed, our line must not take its number.
  line_ = ends[0] > STDERR_FILENO ? ends[0] : fcntl(ends[0], F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  if (line_ != ends[0]) close(ends[0]);
  errno = code;
}

base::Seconds CapGuard::timeout() const {
  return wanted_.command.empty() ? short_timeout : long_timeout;
}

/// The message is empty if the guard has exited. Throws Error{environment} after the timeout.
std::string CapGuard::await_message(base::Seconds timeout) const {
  constexpr std::chrono::milliseconds tick{500};  // A time of suspension counts as one of these.
  pollfd file{line_, POLLIN, 0};
  for (base::Seconds waited{0}; waited < timeout; waited += tick)
    if (poll(&file, 1, int(tick.count())) > 0) return message_from(line_);
  if (process_ > 0) kill(process_, SIGKILL);
  shutdown(line_, SHUT_RDWR);
  throw base::Error(base::Fault::environment,
                    fmt::format("setting the power limits got no answer for {:g} s; `dmesg` may "
                                "show a fault of a GPU",
                                timeout.count()));
}

/// Throws what the guard has met.
GuardAnswer CapGuard::ask(const GuardRequest& request) const {
  const bool loads_driver =
      request.task == Task::restore || request.task == Task::cap || request.task == Task::claim;
  send_message(line_, encoded(request));
  auto answer = decoded<GuardAnswer>(await_message(loads_driver ? long_timeout : timeout()));
  if (!answer)
    throw base::Error(base::Fault::environment,
                      "the process that held the power limits was killed");
  if (!answer->error.empty()) throw base::Error(answer->fault, answer->error);
  return *std::move(answer);
}

void CapGuard::stop() {
  if (line_ < 0) return;
  send_message(line_, encoded(GuardRequest{Task::leave}));
  try {
    await_message(timeout());  // until it has exited
  } catch (const base::Error& error) {
    troubles_.emplace_back(error.what());
  }
  close(std::exchange(line_, -1));
  reap();
}

/// A process closes its line before it gives up its locks. One that hangs in a driver does not end
/// even when it is killed.
bool CapGuard::reap() const {
  constexpr int most_milliseconds = 2000;
  for (int waited = 0; process_ > 0 && waited < most_milliseconds; ++waited)
    if (waitpid(process_, nullptr, WNOHANG) != 0)
      process_ = -1;
    else
      poll(nullptr, 0, 1);
  return process_ < 0;
}

/// Does what the guard could not do, or all of it if the guard was killed.
std::vector<std::string> CapGuard::restore_after_guard() const {
  const std::filesystem::path folder = meter::power_caps_folder();
  if (!meter::any_power_cap(folder)) return {};
  if (reap()) {
    meter::TimedCall<std::vector<std::string>> restoring(
        [options = options_, folder, command = wanted_.command] {
          return meter::restore_power_limits(options, folder, command);
        });
    if (restoring.returns_within(timeout())) return restoring.take();
  }
  return {
      "GPUs may still have lowered power limits, because their driver does not answer; check "
      "them with nvidia-smi -q -d POWER"};
}

std::optional<std::string> CapGuard::doubt() const {
  if (!wanted_.cap) return {};
  try {
    const std::string change = ask({Task::doubt}).lines.at(0);
    return change.empty() ? std::nullopt : std::optional(change);
  } catch (const base::Error& error) {
    return error.what();
  }
}

void CapGuard::lift_cap() const {
  try {
    if (wanted_.cap) ask({Task::lift_cap});
  } catch (const base::Error&) {
    return;  // `doubt` and `end` say what has become of the guard.
  }
}

std::vector<meter::VisibleGpu> CapGuard::claim(const std::vector<meter::GpuVariables>& ranks,
                                               int own_processes) const {
  GuardRequest request{.task = Task::claim, .own_processes = own_processes};
  for (const meter::GpuVariables& rank : ranks)
    if (rank.cuda) request.visible.push_back(*rank.cuda);
  if (request.visible.size() < ranks.size()) request.visible.clear();
  return ask(request).gpus;
}

std::vector<std::size_t> CapGuard::find_job(const std::filesystem::path& steps) const {
  return ask({.task = Task::find_job, .steps = steps}).places;
}

void CapGuard::use(const std::vector<std::size_t>& places,
                   const std::filesystem::path& steps) const {
  ask({.task = Task::use, .places = places, .steps = steps});
}

meter::LimitState CapGuard::vary(const std::vector<double>& limits) const {
  return ask({.task = Task::vary, .limits = limits}).state;
}

std::vector<std::string> CapGuard::release() const {
  try {
    ask({Task::release});
    return ask({Task::restore}).lines;
  } catch (const base::Error&) {
    return restore_after_guard();
  }
}

std::vector<std::string> CapGuard::end() {
  if (line_ < 0) return troubles_;
  stop();
  for (std::string& line : restore_after_guard()) troubles_.push_back(std::move(line));
  return troubles_;
}

}  // namespace parajoule::saver

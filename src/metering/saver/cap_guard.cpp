#include "metering/saver/cap_guard.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/detach.h"
#include "base/error.h"
#include "metering/meter/power_cap.h"
#include "metering/saver/messages.h"

namespace parajoule::saver {
namespace {

using Task = GuardRequest::Task;

constexpr std::size_t longest_message = 1 << 14;
/// A parent that is silent for so long may be suspended, so its limits are lifted.
constexpr int lease_milliseconds = 30'000;
constexpr int look_again_milliseconds = 50;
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
  Holder(CapGuard::Wanted wanted, meter::Options options, pid_t parent)
      : wanted_(std::move(wanted)), options_(std::move(options)), parent_(parent) {}

  /// Until the parent says so, or is gone. Its end of the line also closes if it becomes the
  /// command.
  void serve(int line) {
    while (true) {
      pollfd file{line, POLLIN, 0};
      while (poll(&file, 1, lease_milliseconds) == 0) answer({Task::vary});
      const auto request = decoded<GuardRequest>(message_from(line));
      if (!request) break;
      if (request->task == Task::leave) return;
      send_message(line, encoded(answer(*request)));
    }
    while (cap_ && getppid() == parent_) poll(nullptr, 0, look_again_milliseconds);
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
    const meter::VaryingLimits::Job job{.root = parent_, .own_processes = request.own_processes};
    return varying_.emplace(job, options_, folder_, wanted_.command).visible();
  }

  struct Lifted {
    std::string change;  ///< of the cap until then
    base::Seconds at{0};
  };

  const CapGuard::Wanted wanted_;
  meter::Options options_;
  const pid_t parent_;
  const std::filesystem::path folder_ = meter::power_caps_folder();
  std::optional<meter::PowerCap> cap_;
  Lifted lifted_;
  std::optional<meter::VaryingLimits> varying_;
};

/// Throws what the guard has met.
GuardAnswer ask_guard(int line, const GuardRequest& request) {
  send_message(line, encoded(request));
  auto answer = decoded<GuardAnswer>(message_from(line));
  if (!answer)
    throw base::Error(base::Fault::environment,
                      "the process that held the power limits was killed");
  if (!answer->error.empty()) throw base::Error(answer->fault, answer->error);
  return *std::move(answer);
}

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
    troubles_ = ask_guard(line_, {Task::restore}).lines;
    ask_guard(line_, {Task::cap});
  } catch (const base::Error&) {
    stop();
    if (stays) throw;
  }
  if (!stays) stop();
}

CapGuard::~CapGuard() { stop(); }

void CapGuard::start() {
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0) return;
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t parent = getpid();
  process_ = fork();
  if (process_ == 0) {
    close(ends[0]);
    base::detach(ends[1]);
    signal(SIGCHLD, SIG_DFL);  // If it were ignored, a command's status would be lost.
    try {
      Holder(wanted_, options_, parent).serve(ends[1]);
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

void CapGuard::stop() {
  if (line_ < 0) return;
  send_message(line_, encoded(GuardRequest{Task::leave}));
  message_from(line_);  // until it has exited
  close(std::exchange(line_, -1));
  if (process_ > 0) waitpid(std::exchange(process_, -1), nullptr, 0);
}

std::optional<std::string> CapGuard::doubt() const {
  if (!wanted_.cap) return {};
  try {
    const std::string change = ask_guard(line_, {Task::doubt}).lines.at(0);
    return change.empty() ? std::nullopt : std::optional(change);
  } catch (const base::Error& error) {
    return error.what();
  }
}

void CapGuard::lift_cap() const {
  try {
    if (wanted_.cap) ask_guard(line_, {Task::lift_cap});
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
  return ask_guard(line_, request).gpus;
}

void CapGuard::use(const std::vector<std::size_t>& places,
                   const std::filesystem::path& steps) const {
  ask_guard(line_, {.task = Task::use, .places = places, .steps = steps});
}

meter::LimitState CapGuard::vary(const std::vector<double>& limits) const {
  return ask_guard(line_, {.task = Task::vary, .limits = limits}).state;
}

std::vector<std::string> CapGuard::release() const {
  try {
    ask_guard(line_, {Task::release});
    return ask_guard(line_, {Task::restore}).lines;
  } catch (const base::Error&) {
    // A process that is killed may close its line before it gives up its locks.
    waitpid(process_, nullptr, 0);
    return meter::restore_power_limits(options_, meter::power_caps_folder(), wanted_.command);
  }
}

std::vector<std::string> CapGuard::end() {
  if (line_ < 0) return troubles_;
  stop();
  // Finds what the guard could not do, or all of it if the guard was killed.
  for (std::string& line :
       meter::restore_power_limits(options_, meter::power_caps_folder(), wanted_.command))
    troubles_.push_back(std::move(line));
  return troubles_;
}

}  // namespace parajoule::saver

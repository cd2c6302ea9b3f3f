#include "metering/measure/cap_guard.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"
#include "base/json.h"
#include "metering/measure/inherited.h"
#include "metering/meter/power_cap.h"

namespace parajoule::measure {
namespace {

/// One message of a socket that keeps them apart; empty if its other end is closed.
std::string message_from(int line) {
  std::array<char, 1 << 14> bytes{};
  ssize_t count = 0;
  do {
    count = recv(line, bytes.data(), bytes.size(), 0);
  } while (count < 0 && errno == EINTR);
  return {bytes.data(), std::size_t(std::max<ssize_t>(count, 0))};
}

void send_message(int line, std::string_view text) {
  send(line, text.data(), text.size(), MSG_NOSIGNAL);
}

constexpr std::string_view check = "check", holds = "holds", leave = "leave";

/// Until the parent says so, or is gone. Its end of the line also closes if it becomes the command.
void serve_parent(const meter::PowerCap& cap, int line, pid_t parent) {
  constexpr int look_again_milliseconds = 50;
  std::string message;
  while ((message = message_from(line)) == check) {
    const std::string change = cap.change();
    send_message(line, change.empty() ? holds : change);
  }
  if (message == leave) return;
  while (getppid() == parent) poll(nullptr, 0, look_again_milliseconds);
}

void hold_cap(std::optional<base::Watts> cap, const meter::Options& options, int line,
              pid_t parent) {
  const std::filesystem::path folder = meter::power_caps_folder();
  nlohmann::json answer = {{"troubles", meter::restore_power_limits(options, folder)}};
  std::optional<meter::PowerCap> held;
  try {
    if (cap) held.emplace(*cap, options, folder);
  } catch (const base::Error& error) {
    answer["error"] = error.what();
    answer["fault"] = int(error.fault);
  }
  send_message(line, base::json_text(answer));
  if (held) serve_parent(*held, line, parent);
}

}  // namespace

CapGuard::CapGuard(std::optional<base::Watts> cap, meter::Options options)
    : options_(std::move(options)) {
  if (!cap && !meter::any_power_cap(meter::power_caps_folder())) return;
  start(cap);
  const std::string why = process_ < 0 ? std::strerror(errno) : "its process has died";
  const auto answer = base::parse_json(message_from(line_));
  if (answer.is_object()) troubles_ = answer.at("troubles").get<std::vector<std::string>>();
  if (cap && answer.is_object() && !answer.contains("error")) return;
  stop();
  if (!cap) return;
  if (!answer.is_object())
    throw base::Error(base::Fault::environment, "cannot set the power cap: " + why);
  throw base::Error(base::Fault(answer.at("fault").get<int>()),
                    answer.at("error").get<std::string>());
}

CapGuard::~CapGuard() { stop(); }

void CapGuard::start(std::optional<base::Watts> cap) {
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
    detach(ends[1]);
    try {
      hold_cap(cap, options_, ends[1], parent);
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
  send_message(line_, leave);
  message_from(line_);  // until it has exited
  close(std::exchange(line_, -1));
  if (process_ > 0) waitpid(std::exchange(process_, -1), nullptr, 0);
}

std::optional<std::string> CapGuard::doubt() const {
  if (line_ < 0) return {};
  send_message(line_, check);
  const std::string answer = message_from(line_);
  if (answer == holds) return {};
  return std::string(cap_lost) + (answer.empty() ? "the process that held it was killed" : answer);
}

std::vector<std::string> CapGuard::end() {
  if (line_ < 0) return troubles_;
  stop();
  // Finds what the guard could not do, or all of it if the guard was killed.
  for (std::string& line : meter::restore_power_limits(options_, meter::power_caps_folder()))
    troubles_.push_back(std::move(line));
  return troubles_;
}

}  // namespace parajoule::measure

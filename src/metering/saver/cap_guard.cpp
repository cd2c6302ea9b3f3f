#include "metering/saver/cap_guard.h"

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

#include "base/detach.h"
#include "base/error.h"
#include "base/json.h"
#include "metering/meter/power_cap.h"

namespace parajoule::meter {
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(LimitRange, uuid, lowest, found)
}  // namespace parajoule::meter

namespace parajoule::saver {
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

/// The guard's process. Requests and answers are JSON objects.
class Holder {
 public:
  Holder(CapGuard::Wanted wanted, meter::Options options)
      : wanted_(std::move(wanted)), options_(std::move(options)) {}

  /// Until the parent says so, or is gone. Its end of the line also closes if it becomes the
  /// command.
  void serve(int line, pid_t parent) {
    constexpr int look_again_milliseconds = 50, lease_milliseconds = 30'000;
    while (true) {
      pollfd file{line, POLLIN, 0};
      if (poll(&file, 1, lease_milliseconds) == 0) answer({{"set", nlohmann::json::array()}});
      const nlohmann::json request = base::parse_json(message_from(line));
      if (request.contains("leave")) return;
      if (!request.is_object()) break;
      send_message(line, base::json_text(answer(request)));
    }
    while (wanted_.cap && getppid() == parent) poll(nullptr, 0, look_again_milliseconds);
  }

 private:
  nlohmann::json answer(const nlohmann::json& request) {
    nlohmann::json result;
    try {
      if (request.contains("restore"))
        result = meter::restore_power_limits(options_, folder_, wanted_.command);
      if (request.contains("cap") && wanted_.cap)
        held_.emplace(*wanted_.cap, options_, folder_, wanted_.command);
      if (request.contains("claim"))
        result = claim(request["claim"], request["processes"].get<int>());
      if (request.contains("check") && held_) result = held_->change();
      if (request.contains("set") && held_) held_->vary(request["set"].get<std::vector<double>>());
      if (request.contains("release")) held_.reset();
    } catch (const base::Error& error) {
      std::string why = error.what();
      if (!held_ && !request.contains("restore"))  // A refused start has no other message.
        for (const auto& line : meter::restore_power_limits(options_, folder_, wanted_.command))
          why += "; " + line;
      return {{"error", why}, {"fault", int(error.fault)}};
    }
    return {{"result", result}};
  }

  nlohmann::json claim(const nlohmann::json& ranks, int own_processes) {
    auto& variables = options_.gpu_variables.emplace(ranks.size());
    for (std::size_t rank = 0; rank < ranks.size(); ++rank)
      if (ranks[rank].is_string()) variables[rank].cuda = ranks[rank].get<std::string>();
    return held_
        .emplace(meter::PowerCap::Varying{own_processes}, options_, folder_, wanted_.command)
        .ranges();
  }

  const CapGuard::Wanted wanted_;
  meter::Options options_;
  const std::filesystem::path folder_ = meter::power_caps_folder();
  std::optional<meter::PowerCap> held_;
};

/// Throws what the guard has met.
nlohmann::json ask_guard(int line, const nlohmann::json& request) {
  send_message(line, base::json_text(request));
  const nlohmann::json answer = base::parse_json(message_from(line));
  if (!answer.is_object())
    throw base::Error(base::Fault::environment,
                      "the process that held the power limits was killed");
  if (answer.contains("error"))
    throw base::Error(base::Fault(answer["fault"].get<int>()), answer["error"].get<std::string>());
  return answer["result"];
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
    ask_guard(line_, {{"restore", true}}).get_to(troubles_);
    ask_guard(line_, {{"cap", true}});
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
      Holder(wanted_, options_).serve(ends[1], parent);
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
  send_message(line_, R"({"leave": true})");
  message_from(line_);  // until it has exited
  close(std::exchange(line_, -1));
  if (process_ > 0) waitpid(std::exchange(process_, -1), nullptr, 0);
}

std::optional<std::string> CapGuard::doubt() const {
  if (!wanted_.cap) return {};
  try {
    const auto change = ask_guard(line_, {{"check", true}}).get<std::string>();
    return change.empty() ? std::nullopt : std::optional(change);
  } catch (const base::Error& error) {
    return error.what();
  }
}

std::vector<meter::LimitRange> CapGuard::claim(const std::vector<meter::GpuVariables>& ranks,
                                               int own_processes) const {
  nlohmann::json visible = nlohmann::json::array();
  for (const meter::GpuVariables& rank : ranks)
    visible.push_back(rank.cuda ? nlohmann::json(*rank.cuda) : nlohmann::json());
  return ask_guard(line_, {{"claim", visible}, {"processes", own_processes}})
      .get<std::vector<meter::LimitRange>>();
}

void CapGuard::set(const std::vector<double>& limits) const { ask_guard(line_, {{"set", limits}}); }

std::vector<std::string> CapGuard::release() const {
  try {
    ask_guard(line_, {{"release", true}});
    return ask_guard(line_, {{"restore", true}}).get<std::vector<std::string>>();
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

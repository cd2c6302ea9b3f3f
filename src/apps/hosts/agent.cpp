#include "apps/hosts/agent.h"

#include <csignal>
#include <filesystem>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <unistd.h>

#include "apps/hosts/processes.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/run_folder.h"
#include "runs/launch/signals.h"

namespace parajoule::hosts {
namespace {

/// None if somebody has asked for the end meanwhile.
std::optional<comm::Socket> await_first_host(const comm::Contact& first, launch::Signals& signals) {
  const auto since = Clock::now();
  std::string why;
  while (Clock::now() - since < first.connect) {
    if (auto socket = comm::connect_to(first.host, first.port, base::Seconds(3), why)) {
      socket->keep_alive(base::Seconds(1), first.connect);
      return socket;
    }
    // sshd sends no signal when its client is gone, but closes the output.
    pollfd output{STDOUT_FILENO, 0, 0};
    if (poll(&output, 1, tick_milliseconds) > 0 || signals.asked_to_stop()) return {};
  }
  throw base::Error(
      base::Fault::peer,
      fmt::format("the first host did not answer at {} within {:g} s: {}; start the study there, "
                  "check the firewall, or raise PARAJOULE_CONNECT_SECONDS",
                  comm::endpoint_text(first.host, first.port), first.connect.count(), why));
}

class Agent {
 public:
  Agent(const comm::Contact& first, comm::Socket socket, launch::Signals& signals)
      : first_(first),
        where_(comm::endpoint_text(first.host, first.port)),
        signals_(signals),
        channel_(std::move(socket), first.secret.text) {}

  int serve(const std::string& name) {
    channel_.send({says::host, first_.version, name, first_.own_host});
    while (channel_.alive() && ending_.empty() && !(asked_ && ranks_.empty())) step();
    ranks_.stop();
    for (const auto since = Clock::now(); !ranks_.empty() && Clock::now() - since < grace_period;)
      step();
    if (ending_.empty() && !asked_) explain_loss();
    say(ending_.empty() ? "stopped" : text_at(ending_, 2));
    return ending_.empty() ? int(launch::stopped) : number_at(ending_, 1);
  }

 private:
  void step() {
    std::vector<pollfd> files = {{signals_.file(), POLLIN, 0}};
    files.push_back(channel_.stream().awaited());
    ranks_.watch(files);
    poll(files.data(), files.size(), tick_milliseconds);
    for (int signal = 0; (signal = signals_.next()) != 0;)
      if (signal != SIGCHLD) take_signal(signal);
    for (auto message = channel_.receive(); message; message = channel_.receive()) obey(*message);
    for (const Message& news : ranks_.news()) channel_.send(news);
    if (channel_.state() == comm::Channel::State::greeting &&
        Clock::now() - since_ > first_.connect)
      explain_loss();
  }

  void take_signal(int signal) {
    if (asked_ && signal == SIGINT) ranks_.kill();
    if (std::exchange(asked_, true)) return;
    say("stopping the study after the current step; interrupt again to kill");
    channel_.send({says::stop});
    ranks_.stop();
  }

  void obey(const Message& message) {
    const std::string kind = text_at(message, 0);
    if (kind == says::welcome)
      say(fmt::format("joined as {}; the first host shows the progress", text_at(message, 1)));
    if (kind == says::prepare) prepare(message);
    if (kind == says::start) start(message);
    if (kind == says::stop) ranks_.stop();
    if (kind == says::kill) ranks_.kill();
    if (kind == says::end) ending_ = message;
    if (kind == says::tidy) tidy();
  }

  void prepare(const Message& message) {
    file_ = text_at(message, 1);
    folder_ = file_.parent_path();
    experiment_ = text_at(message, 2);
  }

  /// A folder stays if it has this host's part of the weights, or if the first host shares it.
  void tidy() const {
    launch::keep_only_final_weights(folder_ / "checkpoints");
    std::error_code stays;
    std::filesystem::remove(file_, stays);
    std::filesystem::remove(folder_, stays);
  }

  /// A rank that cannot be started fails like any other, so that the first host shows why.
  void start(const Message& message) {
    try {
      std::error_code failed;
      std::filesystem::create_directories(folder_, failed);
      if (failed)
        throw base::Error(base::Fault::environment,
                          fmt::format("cannot make {}: {}", folder_.string(), failed.message()));
      // An earlier rank of this run may be reading the file.
      if (ranks_.empty()) base::write_text(file_, experiment_);
      ranks_.start(number_at(message, 1), rank_command(message, first_));
    } catch (const base::Error& error) {
      channel_.send({says::error, text_at(message, 1), error.what()});
      channel_.send(
          {says::exited, text_at(message, 1), std::to_string(launch::status_of(error.fault)), "0"});
    }
  }

  [[noreturn]] void explain_loss() const {
    if (channel_.state() == comm::Channel::State::other_secret)
      throw base::Error(base::Fault::environment,
                        fmt::format("the first host at {} has another secret than the one in {}; "
                                    "copy its secret to this host",
                                    where_, first_.secret.origin));
    if (channel_.state() == comm::Channel::State::closed)
      throw base::Error(
          base::Fault::peer,
          fmt::format("the first host at {} was lost: its sweep has ended, or it does not answer",
                      where_));
    throw base::Error(
        base::Fault::environment,
        fmt::format("the program at {} does not answer as a sweep; check the host and the port",
                    where_));
  }

  const comm::Contact& first_;
  std::string where_;
  launch::Signals& signals_;
  comm::Channel channel_;
  Clock::time_point since_ = Clock::now();
  Processes ranks_;
  std::filesystem::path folder_;  ///< of the current run
  std::filesystem::path file_;    ///< of its experiment
  std::string experiment_;
  Message ending_;
  bool asked_ = false;
};

}  // namespace

int join_study(const comm::Contact& first, const std::string& name) {
  launch::Signals signals;
  auto socket = await_first_host(first, signals);
  if (socket) return Agent(first, std::move(*socket), signals).serve(name);
  say("stopped before the first host had answered");
  return launch::stopped;
}

}  // namespace parajoule::hosts

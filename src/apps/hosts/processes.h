#pragma once

// The processes that a host starts for a study: ranks, and ssh.

#include <array>
#include <list>
#include <string>
#include <vector>

#include <poll.h>

#include "apps/hosts/protocol.h"
#include "runs/launch/process.h"

namespace parajoule::hosts {

/// Child processes, each with a number. Those that still run at the end are killed.
class Processes {
 public:
  Processes() = default;
  Processes(const Processes&) = delete;
  ~Processes();

  void start(int number, const launch::Command& command);
  /// Asks them to stop. The request is repeated, because a rank ignores it while it starts up.
  void stop();
  void kill();
  bool empty() const { return all_.empty(); }

  /// Adds what `poll` has to wait for, beside SIGCHLD.
  void watch(std::vector<pollfd>& files) const;
  /// The messages `output`, `error` and `exited` since the last call. Does not wait.
  std::vector<Message> news();

 private:
  struct Process {
    Process(int number, const launch::Command& command) : number(number), child(command) {}
    void read(launch::Child::Stream stream, std::vector<Message>& news);

    int number;
    launch::Child child;
    std::array<std::string, 2> partial_line;
    std::array<bool, 2> open = {true, true};
    bool stopping = false;
  };

  std::list<Process> all_;
};

/// The command for a message `start`. `first` is where the first host listens.
launch::Command rank_command(const Message& start, const comm::Contact& first);

}  // namespace parajoule::hosts

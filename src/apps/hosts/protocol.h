#pragma once

// What the first host of a study and the agents on the other hosts say to each other. The first
// host decides everything; an agent starts ranks and reports on them.

#include <chrono>
#include <iostream>
#include <string>

#include "parallel/comm/rendezvous/channel.h"
#include "parallel/comm/rendezvous/contact.h"

namespace parajoule::hosts {

using Message = comm::Channel::Message;
using Clock = std::chrono::steady_clock;
using comm::number_at;
using comm::text_at;

/// The first field of a message, and the fields that follow. `host` and `end` must stay as they
/// are, for other versions.
namespace says {
// From an agent.
inline constexpr char host[] = "host";      ///< version, name from --as or nothing, host name
inline constexpr char output[] = "output";  ///< rank, line
inline constexpr char error[] = "error";    ///< rank, line
inline constexpr char exited[] = "exited";  ///< rank, status, signal or 0
// From the first host.
inline constexpr char welcome[] = "welcome";  ///< name in the list
inline constexpr char prepare[] = "prepare";  ///< path and text of the next run's experiment
inline constexpr char start[] = "start";      ///< rank, ranks, the arguments of `parajoule`
inline constexpr char kill[] = "kill";
inline constexpr char tidy[] = "tidy";  ///< the run is done, and only its weights stay
inline constexpr char end[] = "end";    ///< status, why
// Both ways.
inline constexpr char stop[] = "stop";
}  // namespace says

inline constexpr int default_port = 29500;
/// The ranks of each run meet at the port after that of the study.
constexpr int port_of_runs(int port) { return port + 1; }

/// Ranks have this long to save and exit when their run cannot go on. Then they are killed.
inline constexpr std::chrono::seconds grace_period{30};
/// Deadlines are checked, and a request to stop is repeated, this often.
inline constexpr int tick_milliseconds = 250;

inline void say(const std::string& line) { std::cerr << "parajoule: " + line + '\n' << std::flush; }

}  // namespace parajoule::hosts

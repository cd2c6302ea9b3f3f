#pragma once

// Where ranks without MPI meet, and what they say to the coordinator there.

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "parallel/comm/hosts.h"
#include "parallel/comm/note.h"
#include "parallel/comm/rendezvous/secret.h"
#include "parallel/comm/rendezvous/sockets.h"

namespace parajoule::comm {

struct Contact {
  std::string host = "127.0.0.1";  ///< of rank 0
  int port = 0;
  std::string listen = {};  ///< where rank 0 listens, if not at `host`
  Secret secret = {};
  std::optional<int> rank = {};  ///< none: joins a run that is under way
  int ranks = 1;                 ///< that start together
  std::string job = {};          ///< the launcher's name for them, if it has one
  std::string version = PARAJOULE_VERSION " (protocol 2)";
  std::string own_host = host_name();
  PortRange peer_ports = {29600, 29855};  ///< at which ranks connect to each other
  base::Seconds connect{120};             ///< until all have to be there at the start
  base::Seconds give_up{600};             ///< for a rank that does not come to a later meeting
  base::Seconds outage{60};               ///< for a machine that does not answer
  /// Asked while this rank waits long for its first generation. If true, it throws Error{peer}.
  std::function<bool()> stopped = {};
  /// Given a line for the user, such as who was turned away. Any thread may call it.
  std::function<void(const std::string& line)> tell = [](const std::string&) {};

  // Only those of rank 0 count.
  bool elastic = false;       ///< whether ranks may leave and join
  std::string settings = {};  ///< of the run, for those who join
  bool ucx = false;           ///< whether UCX connects the nodes instead of TLS
  std::string data = {};      ///< a description of the run's data, for those who join
};

/// What the coordinator tells a process that it has admitted.
struct Welcome {
  int id = 0;     ///< its first rank; for those who join, a number that nobody had before
  int ranks = 1;  ///< that started together
  bool elastic = false;
  std::string settings = {};
  bool ucx = false;
  std::string data = {};
  bool joins() const { return id >= ranks; }
};

/// The first field of a message, and the fields that follow. A generation is one set of ranks; they
/// are counted from 1. `hello` and `refused` must stay as they are, for other versions.
namespace says {
// To the coordinator.
inline constexpr char hello[] = "hello";  ///< version, job, rank or nothing, ranks, host
inline constexpr char ready[] = "ready";  ///< for the next generation
inline constexpr char part[] = "part";    ///< generation, this rank's part of an all-gather
inline constexpr char bye[] = "bye";
// From the coordinator.
inline constexpr char welcome[] = "welcome";  ///< id, ranks, elastic, settings, ucx, data
inline constexpr char refused[] = "refused";  ///< "usage" or "peer", why
inline constexpr char world[] = "world";      ///< generation, rank, ranks, address, change, hosts
inline constexpr char parts[] = "parts";      ///< generation, the part of each rank
inline constexpr char over[] = "over";        ///< rank 0 has finished
// Both ways.
inline constexpr char failed[] = "failed";  ///< generation, rank, what
}  // namespace says

/// A field of a message; empty, or -1, if there is none.
inline std::string text_at(const std::vector<std::string>& message, std::size_t field) {
  return field < message.size() ? message[field] : "";
}
inline int number_at(const std::vector<std::string>& message, std::size_t field) {
  const std::string text = text_at(message, field);
  const bool digits = text.find_first_not_of("0123456789") == text.npos;
  return digits && !text.empty() && text.size() < 10 ? std::stoi(text) : -1;
}

/// Whether an elastic run goes on after this. It does not without rank 0, nor after an error that
/// any other rank would have too.
inline bool is_survivable(const Failure& failure) {
  return failure.rank != 0 && !failure.what.starts_with("failed: ");
}

}  // namespace parajoule::comm

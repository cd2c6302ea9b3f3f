#pragma once

// The thread of rank 0 to which all ranks without MPI stay connected. It introduces them to each
// other and tells them of failures; the values of sums and messages do not pass through it.

#include <atomic>
#include <list>
#include <set>
#include <string>
#include <thread>

#include "parallel/comm/rendezvous/contact.h"
#include "parallel/comm/rendezvous/roster.h"
#include "parallel/comm/rendezvous/sockets.h"

namespace parajoule::comm {

class Coordinator {
 public:
  /// Listens at once; throws as `listen_at`.
  explicit Coordinator(Contact contact);
  /// Gives the ranks a moment to hear the last news.
  ~Coordinator();
  Coordinator(const Coordinator&) = delete;

  /// Where it listens.
  const std::string& address() const { return contact_.listen; }
  /// Whether a process waits to join.
  bool someone_waits() const { return someone_waits_; }

 private:
  void serve() noexcept;
  void round();
  bool keeps(Peer& peer);

  Contact contact_;
  Socket listener_;
  std::list<Peer> peers_;
  Roster roster_{contact_, peers_};
  std::set<std::string> strangers_;  ///< addresses that have been reported
  bool accepting_ = true;
  std::atomic<bool> someone_waits_ = false;
  std::atomic<bool> ending_ = false;
  std::thread thread_;
};

}  // namespace parajoule::comm

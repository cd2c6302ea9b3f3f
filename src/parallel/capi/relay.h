#pragma once

// Notes and values for ranks of other machines, which threads of the program carry there.

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "parallel/comm/transport/transport.h"

namespace parajoule::capi {

/// One for a process, whose ranks are the one that trains and perhaps a server. For each process of
/// another machine, one thread of the program sends what `outgoing` returns, and another receives
/// into what `incoming` returns. Any thread may call anything.
class Relay {
 public:
  /// `process` of each rank, `peers` the processes of other machines. A process has the number of
  /// its rank that trains.
  Relay(std::vector<int> process, const std::vector<int>& peers);

  /// Of a rank of this process. The relay outlives it.
  std::unique_ptr<comm::Transport> wire(int rank);
  /// `wake` is called when something has come or gone. Before the threads start.
  void on_news(std::function<void()> wake) { wake_ = std::move(wake); }

  /// Waits for the next piece to send; the last one has been sent. Empty: there is no other.
  std::span<std::byte> outgoing(int peer);
  /// Room for the next piece; the last one has been filled. Empty: no other will come.
  std::span<std::byte> incoming(int peer);
  /// A piece could not be sent or received.
  void lost(int peer, const std::string& why);

  /// Ends the threads of both sides, once they have carried what was posted.
  void close();

 private:
  class Line;
  class Sending;
  class Receiving;

  enum class Kind : std::int32_t { note, values, failure, goodbye };
  /// The first piece of a parcel. A second one follows if `bytes` is not 0.
  struct Head {
    Kind kind = Kind::goodbye;
    std::int32_t from = 0, to = 0, unused = 0;
    std::uint64_t number = 0, bytes = 0;
    comm::Note note = {};
  };
  struct Parcel {
    Head head;
    std::unique_ptr<std::byte[]> body = {};
    bool head_moved = false, moved = false;
  };
  struct Peer {
    std::deque<std::shared_ptr<Parcel>> waiting;
    std::shared_ptr<Parcel> going;
    std::unique_ptr<Parcel> coming;
    std::condition_variable posted;
    bool closed = false;  ///< nothing more is sent
  };
  struct Mailbox {
    std::vector<comm::Note> notes;
    std::map<std::pair<int, std::uint64_t>, std::unique_ptr<Parcel>> values;  ///< by from, number
  };

  static std::shared_ptr<Parcel> packed(Head head, std::span<const std::byte> body);
  // The caller of these holds the mutex.
  static void post(Peer& peer, std::shared_ptr<Parcel> parcel);
  void deliver(Peer& peer);
  Peer& peer_of(int rank) { return peers_.at(process_[std::size_t(rank)]); }

  std::vector<int> process_;
  std::function<void()> wake_ = [] {};
  std::mutex mutex_;
  std::map<int, Peer> peers_;
  std::map<int, Mailbox> mailboxes_;  ///< by rank
  std::optional<comm::Failure> failure_;
  bool failure_told_ = false;
};

}  // namespace parajoule::capi

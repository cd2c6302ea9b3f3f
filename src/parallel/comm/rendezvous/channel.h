#pragma once

// Messages between two processes that know the same secret: TLS 1.3 with a pre-shared key
// (RFC 8446, section 2.2), by OpenSSL.

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/quantity.h"
#include "parallel/comm/rendezvous/sockets.h"

struct ssl_st;

namespace parajoule::comm {

/// Only `wait` waits. No message is sent or received before both sides have proved that they know
/// the secret.
class Channel {
 public:
  using Message = std::vector<std::string>;
  enum class Side { client, server };
  enum class State {
    greeting,
    open,
    closed,
    other_secret,    ///< the other side speaks TLS, but has another key
    other_protocol,  ///< it is another program
  };

  Channel(Socket socket, std::string_view secret, Side side);
  Channel(const Channel&) = delete;

  void send(const Message& message);
  /// Also continues to send. Messages that came before the connection closed are still returned.
  std::optional<Message> receive();
  /// Until `receive` has something to do.
  void wait(base::Seconds at_most) const;

  State state() const { return state_; }
  bool alive() const { return state_ == State::greeting || state_ == State::open; }
  const Socket& socket() const { return socket_; }
  /// What `poll` has to wait for.
  short events() const;

 private:
  bool read_socket();
  void decrypt();
  void flush();
  std::optional<Message> next();

  Socket socket_;
  std::array<unsigned char, 32> key_ = {};
  std::unique_ptr<ssl_st, void (*)(ssl_st*)> tls_;
  State state_ = State::greeting;
  std::string received_;  ///< decrypted
  std::string unsent_;    ///< not yet encrypted
  std::string outgoing_;  ///< encrypted
};

}  // namespace parajoule::comm

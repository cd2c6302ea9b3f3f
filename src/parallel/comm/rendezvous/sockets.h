#pragma once

// TCP sockets that never block, for the connections between the ranks and their coordinator.

#include <optional>
#include <string>
#include <utility>

#include "base/quantity.h"

namespace parajoule::comm {

class Socket {
 public:
  explicit Socket(int descriptor) : descriptor_(descriptor) {}
  Socket(Socket&& other) noexcept : descriptor_(std::exchange(other.descriptor_, -1)) {}
  ~Socket();

  int descriptor() const { return descriptor_; }
  /// Numeric, without the port; empty if the connection is gone.
  std::string local_address() const;
  std::string peer_address() const;
  int local_port() const;

 private:
  int descriptor_;
};

/// "node7:29500", "[::1]:29500".
std::string endpoint_text(const std::string& host, int port);

/// Throws Error{environment} if the port is taken, or `host` is no address of this machine.
Socket listen_at(const std::string& host, int port);

/// Connections of these two break when the other machine has not answered for 8 s.
std::optional<Socket> accept_from(const Socket& listener);
/// One attempt for each address of `host`. If all fail, `why` says why.
std::optional<Socket> connect_to(const std::string& host, int port, base::Seconds at_most,
                                 std::string& why);

bool is_loopback(const std::string& address);

/// The network interface that has this numeric address: "eth0". Throws Error{environment}.
std::string interface_of(const std::string& address);

}  // namespace parajoule::comm

#pragma once

// TCP sockets that never block.

#include <optional>
#include <string>

#include "base/descriptor.h"
#include "base/quantity.h"

namespace parajoule::comm {

class Socket {
 public:
  explicit Socket(int descriptor) : descriptor_(descriptor) {}

  int descriptor() const { return descriptor_; }
  /// Numeric, without the port; empty if the connection is gone.
  std::string local_address() const;
  std::string peer_address() const;
  int local_port() const;

  /// A machine that is switched off closes no connection. After this call the kernel probes an idle
  /// one `every` so often, and breaks it when nothing was acknowledged for `limit`. That also
  /// happens if the other process does not read what fills its buffer.
  void keep_alive(base::Seconds every, base::Seconds limit) const;
  /// How long the other machine has left data or probes unanswered. Its kernel answers, also for a
  /// process that hangs.
  base::Seconds silence() const;

 private:
  base::Descriptor descriptor_;
};

/// "node7:29500", "[::1]:29500".
std::string endpoint_text(const std::string& host, int port);

/// Throws Error{environment} if the port is taken, or `host` is no address of this machine.
Socket listen_at(const std::string& host, int port);

struct PortRange {
  int first = 0;
  int last = 0;
};
/// At the first free port. Throws Error{environment} if there is none.
Socket listen_within(const std::string& address, PortRange ports);

/// One attempt for each address of `host`. If all fail, `why` says why.
std::optional<Socket> connect_to(const std::string& host, int port, base::Seconds at_most,
                                 std::string& why);

bool is_loopback(const std::string& address);

struct Interface {
  std::string name;           ///< "eth0", also for an address with the label "eth0:1"
  std::string first_address;  ///< of the same family
};
/// The network interface that has this numeric address.
std::optional<Interface> interface_of(const std::string& address);

}  // namespace parajoule::comm

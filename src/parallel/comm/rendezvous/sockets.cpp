#include "parallel/comm/rendezvous/sockets.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>
#include <vector>

#include <fmt/format.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/error.h"

namespace parajoule::comm {
namespace {

/// A machine that is switched off closes no connection. The kernel probes a silent one, so a rank
/// that computes for long is not mistaken for a dead one.
constexpr int probe_after_seconds = 1;
constexpr int lost_after_milliseconds = 8000;

struct Address {
  sockaddr_storage storage = {};
  socklen_t length = sizeof(storage);
  sockaddr* raw() { return reinterpret_cast<sockaddr*>(&storage); }
};

std::string error_text(int code) { return std::generic_category().message(code); }

std::string numeric(const sockaddr* address) {
  const bool four = address->sa_family == AF_INET;
  std::array<char, NI_MAXHOST> host = {};
  if (getnameinfo(address, four ? sizeof(sockaddr_in) : sizeof(sockaddr_in6), host.data(),
                  host.size(), nullptr, 0, NI_NUMERICHOST) != 0)
    return "";
  const std::string text = host.data();
  constexpr std::string_view mapped = "::ffff:";  // IPv4, as a socket for IPv6 shows it
  return text.starts_with(mapped) && text.find('.') != text.npos ? text.substr(mapped.size())
                                                                 : text;
}

/// IPv4 first, so that all machines prefer the same.
std::vector<Address> addresses_of(const std::string& host, int port, std::string& why) {
  addrinfo wanted = {};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int code = getaddrinfo(host.c_str(), std::to_string(port).c_str(), &wanted, &found)) {
    why = gai_strerror(code);
    return {};
  }
  std::vector<Address> all;
  for (const addrinfo* one = found; one; one = one->ai_next) {
    Address& address = all.emplace_back();
    address.length = one->ai_addrlen;
    std::copy_n(reinterpret_cast<const char*>(one->ai_addr), one->ai_addrlen,
                reinterpret_cast<char*>(&address.storage));
  }
  freeaddrinfo(found);
  std::ranges::stable_partition(all, [](auto& one) { return one.storage.ss_family == AF_INET; });
  return all;
}

Socket socket_for(const Address& address) {
  return Socket(socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

void set_option(const Socket& socket, int level, int name, int value) {
  setsockopt(socket.descriptor(), level, name, &value, sizeof(value));
}

Socket watched(Socket socket) {
  set_option(socket, IPPROTO_TCP, TCP_NODELAY, 1);
  set_option(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, probe_after_seconds);
  set_option(socket, IPPROTO_TCP, TCP_KEEPINTVL, probe_after_seconds);
  set_option(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, lost_after_milliseconds);
  return socket;
}

/// 0, or why not.
int connect_within(const Socket& socket, Address& address, base::Seconds at_most) {
  if (connect(socket.descriptor(), address.raw(), address.length) != 0 && errno != EINPROGRESS)
    return errno;
  pollfd writable{socket.descriptor(), POLLOUT, 0};
  if (poll(&writable, 1, int(at_most.count() * 1000)) != 1) return ETIMEDOUT;
  int code = 0;
  socklen_t length = sizeof(code);
  getsockopt(socket.descriptor(), SOL_SOCKET, SO_ERROR, &code, &length);
  return code;
}

}  // namespace

Socket::~Socket() {
  if (descriptor_ >= 0) close(descriptor_);
}

std::string Socket::local_address() const {
  Address own;
  return getsockname(descriptor_, own.raw(), &own.length) == 0 ? numeric(own.raw()) : "";
}

std::string Socket::peer_address() const {
  Address other;
  return getpeername(descriptor_, other.raw(), &other.length) == 0 ? numeric(other.raw()) : "";
}

int Socket::local_port() const {
  Address own;
  getsockname(descriptor_, own.raw(), &own.length);
  return ntohs(reinterpret_cast<const sockaddr_in*>(&own.storage)->sin_port);  // IPv6: same place
}

std::string endpoint_text(const std::string& host, int port) {
  if (host.find(':') != host.npos) return fmt::format("[{}]:{}", host, port);
  return fmt::format("{}:{}", host, port);
}

Socket listen_at(const std::string& host, int port) {
  std::string why;
  for (Address& address : addresses_of(host, port, why)) {
    Socket socket = socket_for(address);
    set_option(socket, SOL_SOCKET, SO_REUSEADDR, 1);
    if (socket.descriptor() >= 0 && bind(socket.descriptor(), address.raw(), address.length) == 0 &&
        listen(socket.descriptor(), SOMAXCONN) == 0)
      return socket;
    const int code = errno;
    why = error_text(code);
    if (code != EADDRINUSE && code != EACCES) continue;
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot listen at {}: {}; give all ranks another PARAJOULE_PORT",
                                  endpoint_text(host, port), why));
  }
  throw base::Error(
      base::Fault::environment,
      fmt::format("cannot listen at {}: {}; rank 0 must run on the machine that "
                  "MASTER_ADDR names, or PARAJOULE_LISTEN must be one of its addresses",
                  endpoint_text(host, port), why));
}

std::optional<Socket> accept_from(const Socket& listener) {
  const int accepted =
      accept4(listener.descriptor(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (accepted < 0) return {};
  return watched(Socket(accepted));
}

std::optional<Socket> connect_to(const std::string& host, int port, base::Seconds at_most,
                                 std::string& why) {
  for (Address& address : addresses_of(host, port, why)) {
    Socket socket = socket_for(address);
    set_option(socket, SOL_SOCKET, SO_REUSEADDR, 1);
    int code = socket.descriptor() < 0 ? errno : connect_within(socket, address, at_most);
    // Where nobody listens yet, TCP may give this socket that very port and connect it to itself.
    if (code == 0 && socket.local_port() == port && socket.local_address() == socket.peer_address())
      code = ECONNREFUSED;
    if (code == 0) return watched(std::move(socket));
    why = error_text(code);
  }
  return {};
}

bool is_loopback(const std::string& address) {
  return address.starts_with("127.") || address == "::1";
}

std::string interface_of(const std::string& address) {
  if (is_loopback(address)) return "lo";
  std::string name;
  ifaddrs* all = nullptr;
  if (getifaddrs(&all) == 0) {
    for (const ifaddrs* one = all; one; one = one->ifa_next) {
      const int family = one->ifa_addr ? one->ifa_addr->sa_family : AF_UNSPEC;
      if ((family == AF_INET || family == AF_INET6) && numeric(one->ifa_addr) == address)
        name = one->ifa_name;
    }
    freeifaddrs(all);
  }
  if (!name.empty()) return name;
  throw base::Error(
      base::Fault::environment,
      fmt::format("no network interface has the address {}; name one in UCX_NET_DEVICES", address));
}

}  // namespace parajoule::comm

#include "parallel/comm/rendezvous/sockets.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <map>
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
  return text.starts_with(mapped) && text.contains('.') ? text.substr(mapped.size()) : text;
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

void set_option(const Socket& socket, int level, int name, int value) {
  setsockopt(socket.descriptor(), level, name, &value, sizeof(value));
}

/// Accepted connections inherit TCP_NODELAY.
Socket socket_for(const Address& address) {
  Socket made(socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (made.descriptor() < 0) return made;
  set_option(made, SOL_SOCKET, SO_REUSEADDR, 1);
  set_option(made, IPPROTO_TCP, TCP_NODELAY, 1);
  return made;
}

bool listens(const Socket& socket, Address& address) {
  return socket.descriptor() >= 0 &&
         bind(socket.descriptor(), address.raw(), address.length) == 0 &&
         listen(socket.descriptor(), SOMAXCONN) == 0;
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

void Socket::keep_alive(base::Seconds every, base::Seconds limit) const {
  set_option(*this, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(*this, IPPROTO_TCP, TCP_KEEPIDLE, int(every.count()));
  set_option(*this, IPPROTO_TCP, TCP_KEEPINTVL, 1);
  set_option(*this, IPPROTO_TCP, TCP_USER_TIMEOUT, int(std::min(limit.count(), 1e6) * 1000));
}

base::Seconds Socket::silence() const {
  tcp_info info = {};
  socklen_t length = sizeof(info);
  getsockopt(descriptor_, IPPROTO_TCP, TCP_INFO, &info, &length);
  // One probe may just be under way: those of a full buffer are up to two minutes apart.
  if (info.tcpi_retransmits == 0 && info.tcpi_probes < 2) return {};
  return base::Seconds(std::min(info.tcpi_last_ack_recv, info.tcpi_last_data_recv) / 1000.0);
}

std::string endpoint_text(const std::string& host, int port) {
  if (host.contains(':')) return fmt::format("[{}]:{}", host, port);
  return fmt::format("{}:{}", host, port);
}

Socket listen_at(const std::string& host, int port) {
  std::string why;
  for (Address& address : addresses_of(host, port, why)) {
    Socket socket = socket_for(address);
    if (listens(socket, address)) return socket;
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

Socket listen_within(const std::string& address, PortRange ports) {
  std::string why;
  for (int port = ports.first; port <= ports.last; ++port) {
    for (Address& candidate : addresses_of(address, port, why)) {
      Socket socket = socket_for(candidate);
      if (listens(socket, candidate)) return socket;
      why = error_text(errno);
    }
  }
  throw base::Error(
      base::Fault::environment,
      fmt::format("cannot listen at {}-{}: {}; PARAJOULE_PEER_PORTS needs a free port "
                  "for each rank of a machine",
                  endpoint_text(address, ports.first), ports.last, why));
}

std::optional<Socket> connect_to(const std::string& host, int port, base::Seconds at_most,
                                 std::string& why) {
  for (Address& address : addresses_of(host, port, why)) {
    Socket socket = socket_for(address);
    int code = socket.descriptor() < 0 ? errno : connect_within(socket, address, at_most);
    // Where nobody listens yet, TCP may give this socket that very port and connect it to itself.
    if (code == 0 && socket.local_port() == port && socket.local_address() == socket.peer_address())
      code = ECONNREFUSED;
    if (code == 0) return socket;
    why = error_text(code);
  }
  return {};
}

bool is_loopback(const std::string& address) {
  return address.starts_with("127.") || address == "::1";
}

std::optional<Interface> interface_of(const std::string& address) {
  if (is_loopback(address)) return Interface{"lo", address};
  ifaddrs* all = nullptr;
  if (getifaddrs(&all) != 0) return {};
  const int family = !address.contains(':') ? AF_INET : AF_INET6;
  std::map<std::string, std::string> firsts;
  std::optional<Interface> found;
  for (const ifaddrs* one = all; one; one = one->ifa_next) {
    if (!one->ifa_addr || one->ifa_addr->sa_family != family) continue;
    const std::string label = one->ifa_name, own = numeric(one->ifa_addr);
    const auto first = firsts.emplace(label.substr(0, label.find(':')), own).first;
    if (own == address) found = {first->first, first->second};
  }
  freeifaddrs(all);
  return found;
}

}  // namespace parajoule::comm

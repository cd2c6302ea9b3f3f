#include "apps/hosts/host_set.h"

#include <algorithm>
#include <array>
#include <csignal>
#include <filesystem>
#include <memory>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <netdb.h>
#include <sys/socket.h>

#include "apps/cli/sweep_ask.h"
#include "base/error.h"
#include "base/shell.h"
#include "base/text.h"
#include "runs/launch/exit_status.h"

namespace parajoule::hosts {
namespace {

using AddressList = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;

AddressList resolve(const std::string& host) {
  addrinfo wanted = {};
  wanted.ai_socktype = SOCK_DGRAM;
  addrinfo* found = nullptr;
  const int failure = getaddrinfo(host.c_str(), nullptr, &wanted, &found);
  return {failure == 0 ? found : nullptr, freeaddrinfo};
}

/// Whether a socket can be bound to an address of `host`.
bool is_this_machine(const std::string& host) {
  const AddressList list = resolve(host);
  for (const addrinfo* one = list.get(); one; one = one->ai_next) {
    const comm::Socket probe(socket(one->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (bind(probe.descriptor(), one->ai_addr, one->ai_addrlen) == 0) return true;
  }
  return false;
}

/// The numeric addresses of `host`; none if it does not resolve.
std::vector<std::string> addresses_of(const std::string& host) {
  std::vector<std::string> all;
  const AddressList list = resolve(host);
  std::array<char, NI_MAXHOST> text = {};
  for (const addrinfo* one = list.get(); one; one = one->ai_next)
    if (getnameinfo(one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0,
                    NI_NUMERICHOST) == 0)
      all.emplace_back(text.data());
  return all;
}

/// Listens at one address of the first host. Throws Error{environment}.
comm::Socket listen_for_hosts(const comm::Contact& contact) {
  const std::string& address = contact.listen.empty() ? contact.host : contact.listen;
  if (is_this_machine(address)) return comm::listen_at(address, contact.port);
  throw base::Error(base::Fault::environment,
                    fmt::format("{} is not an address of this machine; start the study on its "
                                "first host, and `parajoule sweep --join {}` on the others",
                                address, contact.host));
}

/// ssh hands its command to a shell. That looks for `parajoule` where this host has it, then in its
/// PATH.
launch::Command ssh_command(const std::string& host, const comm::Contact& first) {
  const std::string folder = std::filesystem::path(cli::main_program()).parent_path();
  const std::string join = base::shell_command(
      {"parajoule", "sweep", "--join=" + comm::endpoint_text(first.host, first.port),
       "--as=" + host});
  return {.words = {"ssh", "-T", "-o", "BatchMode=yes", "--", host,
                    fmt::format(R"(exec env PATH={}:"$PATH" PARAJOULE_CONNECT_SECONDS={} {})",
                                base::shell_word(folder), first.connect.count(), join)}};
}

std::string without_domain(const std::string& name) { return name.substr(0, name.find('.')); }

}  // namespace

std::string reachable_address(const std::string& own, const std::string& other) {
  if (comm::is_loopback(own) || std::ranges::none_of(addresses_of(own), comm::is_loopback))
    return own;
  const AddressList list = resolve(other);
  for (const addrinfo* one = list.get(); one; one = one->ai_next) {
    // Connecting a UDP socket chooses a route and sends nothing.
    const comm::Socket probe(socket(one->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (connect(probe.descriptor(), one->ai_addr, one->ai_addrlen) == 0)
      return probe.local_address();
  }
  throw base::Error(base::Fault::environment,
                    fmt::format("{} is a loopback address here, and {} does not resolve or has no "
                                "route; list the hosts by their addresses",
                                own, other));
}

HostSet::HostSet(std::vector<std::string> names, Start start, comm::Contact contact,
                 launch::Signals& signals)
    : names_(std::move(names)),
      start_(start),
      contact_(std::move(contact)),
      signals_(signals),
      host_names_(names_.size()),
      listener_(listen_for_hosts(contact_), contact_.secret.text,
                [](const std::string& address) {
                  say(fmt::format("{} was refused: it does not know the secret", address));
                }),
      agents_(names_.size()),
      ssh_(names_.size()),
      ssh_errors_(names_.size()) {
  host_names_[0] = contact_.own_host;
}

std::vector<std::string> HostSet::missing() const {
  std::vector<std::string> missing;
  for (std::size_t host = 0; host < names_.size(); ++host)
    if (!present(host)) missing.push_back(names_[host]);
  return missing;
}

void HostSet::call_missing() {
  const std::string how = start_ == Start::by_hand ? "; run there: parajoule sweep --join " +
                                                         base::shell_word(endpoint())
                                                   : " at " + endpoint();
  say(fmt::format("waiting for {}{}", fmt::join(missing(), ", "), how));
  for (std::size_t host = 0; start_ == Start::ssh && host < names_.size(); ++host) {
    if (present(host)) continue;
    ssh_errors_[host].clear();
    ssh_[host] = std::make_unique<Processes>();
    ssh_[host]->start(int(host), ssh_command(names_[host], contact_));
  }
}

void HostSet::gather() {
  if (std::exchange(gathered_, true)) news();  // a host may have left since the last run
  obstacles_.clear();
  if (asked_ || missing().empty()) return;
  call_missing();
  for (const auto since = Clock::now(); !asked_ && !missing().empty(); news()) {
    if (!obstacles_.empty()) throw base::Error(obstacles_.front());
    if (Clock::now() - since < contact_.connect) continue;
    throw base::Error(base::Fault::peer,
                      fmt::format("{} did not join at {} within {:g} s; {}",
                                  fmt::join(missing(), ", "), endpoint(), contact_.connect.count(),
                                  comm::is_loopback(listener_.socket().local_address())
                                      ? "other machines cannot reach this loopback address"
                                      : "check the firewall, or raise PARAJOULE_CONNECT_SECONDS"));
  }
}

void HostSet::send(std::size_t host, const Message& message) {
  if (agents_[host]) agents_[host]->send(message);
  if (host != 0) return;
  if (message[0] == says::start)
    ranks_.start(number_at(message, 1), rank_command(message, contact_));
  if (message[0] == says::stop) ranks_.stop();
  if (message[0] == says::kill) ranks_.kill();
}

void HostSet::wait() {
  std::vector<pollfd> files = listener_.awaited();
  files.push_back({signals_.file(), POLLIN, 0});
  const auto watch = [&](const std::unique_ptr<comm::Channel>& channel) {
    if (channel) files.push_back(channel->stream().awaited());
  };
  for (const Caller& caller : callers_) watch(caller.channel);
  for (const auto& agent : agents_) watch(agent);
  ranks_.watch(files);
  poll(files.data(), files.size(), tick_milliseconds);
  for (int signal = 0; (signal = signals_.next()) != 0;) {
    insisted_ = insisted_ || (asked_ && signal == SIGINT);
    asked_ = asked_ || signal != SIGCHLD;
  }
}

std::vector<Message> HostSet::news() {
  wait();
  std::vector<Message> news = ranks_.news();
  hear_callers();
  for (std::size_t host = 1; host < names_.size(); ++host)
    if (present(host)) hear_agent(host, news);
  hear_ssh();
  return news;
}

void HostSet::hear_agent(std::size_t host, std::vector<Message>& news) {
  comm::Channel& agent = *agents_[host];
  for (auto message = agent.receive(); message; message = agent.receive()) {
    if (text_at(*message, 0) != says::stop)
      news.push_back(*message);
    else if (!std::exchange(asked_, true))
      say(fmt::format("{} was asked to stop", names_[host]));
  }
  if (!agent.alive()) drop(host);
}

void HostSet::hear_ssh() {
  for (std::size_t host = 1; host < names_.size(); ++host) {
    if (!ssh_[host]) continue;
    for (const Message& news : ssh_[host]->news()) {
      if (news[0] == says::error) ssh_errors_[host] = base::one_line(base::trimmed(news[2]));
      if (news[0] == says::exited)
        obstacles_.emplace_back(base::Fault::environment,
                                fmt::format("ssh to {} ended with status {}: {}", names_[host],
                                            news[2], ssh_errors_[host]));
    }
    if (ssh_[host]->empty()) ssh_[host].reset();
  }
}

void HostSet::hear_callers() {
  for (auto& stream : listener_.admit()) {
    stream->socket().keep_alive(base::Seconds(1), contact_.connect);
    const std::string address = stream->socket().peer_address();
    callers_.push_back({std::make_unique<comm::Channel>(std::move(stream)), address});
  }
  for (Caller& caller : callers_) {
    const Message hello = caller.channel->receive().value_or(Message{});
    if (text_at(hello, 0) == says::host) admit(caller, hello);
  }
  callers_.remove_if(
      [](const Caller& caller) { return !caller.channel || !caller.channel->alive(); });
}

/// Returns 0 if the caller is none of the other hosts.
std::size_t HostSet::identify(const Caller& caller, const Message& hello) const {
  const auto find = [this](const auto& matches) -> std::size_t {
    const auto found = std::find_if(names_.begin() + 1, names_.end(), matches);
    return found == names_.end() ? 0 : std::size_t(found - names_.begin());
  };
  if (const std::string given = text_at(hello, 2); !given.empty() || start_ == Start::launcher)
    return find([&](const std::string& name) { return name == given; });
  const std::size_t by_address = find([&](const std::string& name) {
    return std::ranges::contains(addresses_of(name), caller.address);
  });
  if (by_address != 0) return by_address;
  return find([&](const std::string& name) {
    return without_domain(name) == without_domain(text_at(hello, 3));
  });
}

void HostSet::admit(Caller& caller, const Message& hello) {
  const std::size_t host = identify(caller, hello);
  const auto refuse = [&](const std::string& why) {
    caller.channel->send({says::end, std::to_string(launch::wrong_usage), why});
    return why;
  };
  if (present(host))
    return say(refuse(
        fmt::format("{} at {} was refused: {}",
                    base::shown(text_at(hello, text_at(hello, 2).empty() ? 3 : 2)), caller.address,
                    host == 0 ? fmt::format("it is none of {}; say which it is with --as",
                                            fmt::join(names_.begin() + 1, names_.end(), ", "))
                              : names_[host] + " has joined already")));
  if (text_at(hello, 1) != contact_.version) {
    obstacles_.emplace_back(
        base::Fault::usage,
        refuse(
            fmt::format("{} has Parajoule {}, but the first host has {}; install the same version",
                        names_[host], base::shown(text_at(hello, 1)), contact_.version)));
    return;
  }
  const std::string host_name = text_at(hello, 3);
  if (start_ == Start::launcher && !host_names_[host].empty() && host_names_[host] != host_name) {
    obstacles_.emplace_back(
        base::Fault::peer,
        refuse(fmt::format("{} was on {} and is now on {}; start the study again on all hosts",
                           names_[host], base::shown(host_names_[host]), base::shown(host_name))));
    return;
  }
  host_names_[host] = host_name;
  agents_[host] = std::move(caller.channel);
  send(host, {says::welcome, names_[host]});
}

void HostSet::dismiss(int status, const std::string& why) {
  constexpr std::chrono::seconds at_most{3};
  // Agents that were started for a study with nothing to run have yet to be admitted.
  std::vector<bool> told(names_.size(), gathered_ || start_ == Start::ssh);
  told[0] = true;
  const auto is_set = [](const auto& each) { return bool(each); };
  for (const auto since = Clock::now(); Clock::now() - since < at_most; news()) {
    for (std::size_t host = 1; host < names_.size(); ++host) {
      send(host, {says::end, std::to_string(status), why});
      told[host] = told[host] || present(host);
    }
    if (std::ranges::all_of(told, is_set) && std::ranges::none_of(agents_, is_set) &&
        std::ranges::none_of(ssh_, is_set))
      return;
  }
}

}  // namespace parajoule::hosts

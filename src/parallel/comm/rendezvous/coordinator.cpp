#include "parallel/comm/rendezvous/coordinator.h"

#include <algorithm>
#include <chrono>
#include <exception>
#include <vector>

#include <fmt/format.h>
#include <poll.h>
#include <sys/resource.h>

namespace parajoule::comm {
namespace {

constexpr int round_milliseconds = 100;
constexpr base::Seconds last_news{2};
/// What those who have not been admitted can take up.
constexpr base::Seconds longest_greeting{10};
constexpr std::ptrdiff_t most_greetings = 256;
constexpr std::size_t most_strangers_reported = 16;

/// Each rank takes one, and the usual soft limit is 1024.
void allow_descriptors(int ranks) {
  rlimit limit = {};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  const rlim_t wanted = 1024 + 3 * rlim_t(ranks);
  limit.rlim_cur = std::max(limit.rlim_cur, std::min(limit.rlim_max, wanted));
  setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace

Coordinator::Coordinator(Contact contact)
    : contact_(std::move(contact)),
      listener_(
          listen_at(contact_.listen.empty() ? contact_.host : contact_.listen, contact_.port)) {
  contact_.listen = listener_.local_address();
  allow_descriptors(contact_.ranks);
  thread_ = std::thread([this] { serve(); });
}

Coordinator::~Coordinator() {
  ending_ = true;
  thread_.join();
}

void Coordinator::serve() noexcept {
  try {
    while (!ending_) round();
    const auto until = std::chrono::steady_clock::now() + last_news;
    while (!peers_.empty() && std::chrono::steady_clock::now() < until) round();
  } catch (const std::exception& error) {
    const std::string line = std::string("rank 0 cannot coordinate the ranks: ") + error.what();
    for (Peer& peer : peers_) peer.channel.send({says::refused, "peer", line});
  }
  peers_.clear();
}

void Coordinator::round() {
  const auto greetings = std::ranges::count_if(peers_, [](auto& peer) { return peer.id < 0; });
  const bool accepts = std::exchange(accepting_, true) && greetings < most_greetings;
  std::vector<pollfd> files = {{accepts ? listener_.descriptor() : -1, POLLIN, 0}};
  for (const Peer& peer : peers_)
    files.push_back({peer.channel.socket().descriptor(), peer.channel.events(), 0});
  poll(files.data(), files.size(), round_milliseconds);
  auto file = files.begin() + 1;
  for (Peer& peer : peers_) {
    if (file++->revents == 0) continue;
    // NOLINTNEXTLINE(bugprone-unchecked-optional-access): the condition checks it
    while (const auto message = peer.channel.receive()) roster_.take(peer, *message);
  }
  peers_.remove_if([this](Peer& peer) { return !keeps(peer); });
  if (files.front().revents != 0) {
    auto socket = accept_from(listener_);
    accepting_ = socket.has_value();  // without descriptors left, trying at once would spin
    if (socket) peers_.emplace_back(std::move(*socket), contact_.secret);
  }
  roster_.advance();
  someone_waits_ = roster_.someone_waits();
}

bool Coordinator::keeps(Peer& peer) {
  const Channel::State state = peer.channel.state();
  if (state == Channel::State::greeting)
    return std::chrono::steady_clock::now() - peer.since < longest_greeting;
  if (state == Channel::State::open) return true;
  roster_.gone(peer);
  if (state != Channel::State::closed && strangers_.size() < most_strangers_reported &&
      strangers_.insert(peer.address).second && contact_.on_refusal)
    contact_.on_refusal(
        fmt::format("a process at {} was refused: it does not know the secret", peer.address));
  return false;
}

}  // namespace parajoule::comm

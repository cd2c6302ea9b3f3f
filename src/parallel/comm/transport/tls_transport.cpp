#include <atomic>
#include <chrono>
#include <cstdint>
#include <exception>
#include <list>
#include <map>
#include <mutex>
#include <set>
#include <sstream>
#include <thread>

#include <fmt/format.h>
#include <sys/eventfd.h>

#include "parallel/comm/rendezvous/listener.h"
#include "parallel/comm/rendezvous/member.h"
#include "parallel/comm/transport/cluster_transport.h"
#include "parallel/comm/transport/tls_link.h"

namespace parajoule::comm {
namespace {

// How each rank gets a TLS connection to every rank of the other nodes.

constexpr base::Seconds longest_dial{2};
constexpr int mesh_round_milliseconds = 100;

/// Of two ranks, the later one dials. After the handshake each sends its number.
class Mesh {
 public:
  Mesh(Member& member, const std::vector<int>& others)
      : member_(member),
        rank_(member.generation().rank),
        missing_(others.begin(), others.end()),
        listener_(listen_within(member.generation().address, member.contact().peer_ports),
                  key_with(nonce_)) {
    const Socket& own = listener_.socket();
    for (const std::string& text : member.all_gather(
             fmt::format("{} {} {}", own.local_address(), own.local_port(), nonce_))) {
      Endpoint& endpoint = endpoints_.emplace_back();
      std::istringstream(text) >> endpoint.address >> endpoint.port >> endpoint.nonce;
    }
  }

  std::map<int, std::unique_ptr<TlsStream>> connect() {
    const auto since = std::chrono::steady_clock::now();
    while (true) {
      const base::Seconds waited = std::chrono::steady_clock::now() - since;
      dial(waited);
      for (auto& stream : listener_.admit()) attempts_.push_back({std::move(stream)});
      attempts_.remove_if([this](Attempt& attempt) { return ends(attempt); });
      if (missing_.empty()) return std::move(connected_);
      // A rank that cannot dial knows the cause, so it gives up first.
      if (waited > member_.contact().outage + member_.contact().give_up)
        member_.fail({*missing_.begin(),
                      fmt::format("did not connect to {} within {:.0f} s",
                                  member_.generation().hosts.name(rank_), waited.count())});
      wait();
    }
  }

 private:
  struct Endpoint {
    std::string address;
    int port = 0;
    std::string nonce;
    bool dialled = false;
  };
  struct Attempt {
    std::unique_ptr<TlsStream> stream;
    Endpoint* dialled = nullptr;
    bool introduced = false;
  };

  /// The nonce keeps out the ranks of other runs and generations, which have the same secret.
  std::string key_with(const std::string& nonce) const {
    return nonce + member_.contact().secret.text;
  }

  void dial(base::Seconds waited) {
    for (const int other : missing_) {
      Endpoint& endpoint = endpoints_[std::size_t(other)];
      if (other > rank_ || endpoint.dialled) continue;
      std::string why;
      auto socket = connect_to(endpoint.address, endpoint.port, longest_dial, why);
      if (!socket && waited > member_.contact().outage) give_up_dialling(other, why);
      if (!socket) return;
      endpoint.dialled = true;
      attempts_.push_back({std::make_unique<TlsStream>(std::move(*socket), key_with(endpoint.nonce),
                                                       TlsStream::Side::client),
                           &endpoint});
    }
  }

  void give_up_dialling(int other, const std::string& why) {
    const Endpoint& endpoint = endpoints_[std::size_t(other)];
    const PortRange ports = member_.contact().peer_ports;
    member_.fail({rank_, fmt::format("cannot connect to {} at {}: {}; open the TCP ports {}-{} "
                                     "between all machines, or set PARAJOULE_PEER_PORTS",
                                     member_.generation().hosts.name(other),
                                     endpoint_text(endpoint.address, endpoint.port), why,
                                     ports.first, ports.last)});
  }

  bool ends(Attempt& attempt) {
    TlsStream& stream = *attempt.stream;
    if (!attempt.introduced)
      attempt.introduced = stream.write(std::as_bytes(std::span(&rank_, 1))) > 0;
    std::int32_t other = -1;
    if (attempt.introduced && stream.read(std::as_writable_bytes(std::span(&other, 1))) > 0) {
      if (missing_.erase(other) > 0) connected_[other] = std::move(attempt.stream);
      return true;
    }
    if (!stream.alive() && attempt.dialled) attempt.dialled->dialled = false;
    return !stream.alive();
  }

  void wait() {
    std::vector<pollfd> files = listener_.awaited();
    for (const Attempt& attempt : attempts_) files.push_back(attempt.stream->awaited());
    poll(files.data(), files.size(), mesh_round_milliseconds);
    member_.listen();
    member_.throw_if_failed();
  }

  Member& member_;
  std::int32_t rank_;
  std::set<int> missing_;
  std::string nonce_ = random_secret();
  Listener listener_;
  std::vector<Endpoint> endpoints_;  ///< of all ranks
  std::list<Attempt> attempts_;
  std::map<int, std::unique_ptr<TlsStream>> connected_;
};

/// All ranks of the generation call it, and each listens at one of `Contact::peer_ports` until it
/// returns. Throws Error{environment} if none is free, Error{peer} if two ranks cannot connect.
std::map<int, std::unique_ptr<TlsStream>> connect_ranks(Member& member,
                                                        const std::vector<int>& others) {
  return Mesh(member, others).connect();
}

constexpr base::Seconds between_probes{3};
constexpr base::Seconds between_inspections{0.5};
constexpr base::Seconds silence_worth_telling{6};

class TlsTransport final : public ClusterTransport {
 public:
  TlsTransport(Member& member, const std::vector<int>& others) : ClusterTransport(member) {
    if (event_.descriptor() < 0)
      throw base::Error(base::Fault::environment, "no file descriptor is left; raise ulimit -n");
    for (auto& [rank, stream] : connect_ranks(member, others)) {
      // The kernel's limit would take a rank that hangs for a network that is down.
      stream->socket().keep_alive(between_probes, base::Seconds::max());
      links_.try_emplace(rank, std::move(stream));
    }
    thread_ = std::thread([this] { serve(); });
  }
  ~TlsTransport() override {
    ending_ = true;
    wake_thread();
    thread_.join();
  }

  void post(int to, const Note& note) override {
    const auto held = hold();
    links_.at(to).post(note);
    start_writing(links_.at(to));
  }

  void collect(std::vector<Note>& into) override {
    {
      const auto held = hold();
      if (thrown_) std::rethrow_exception(thrown_);
      into.insert(into.end(), notes_.begin(), notes_.end());
      notes_.clear();
      inspect_links();
    }
    hear_coordinator();
  }

  std::unique_ptr<Load> send(int to, std::uint64_t number,
                             std::span<const std::byte> values) override {
    const auto held = hold();
    TlsLink& link = links_.at(to);
    link.send(number, values);
    start_writing(link);
    return std::make_unique<Values<&TlsLink::sent, &TlsLink::end_send>>(*this, link, number);
  }

  std::unique_ptr<Load> receive(int from, std::uint64_t number,
                                std::span<std::byte> values) override {
    const auto held = hold();
    TlsLink& link = links_.at(from);
    link.receive(number, values);
    if (link.received(number)) wake_rank_();
    return std::make_unique<Values<&TlsLink::received, &TlsLink::end_receive>>(*this, link, number);
  }

  bool carrying() const override { return false; }
  bool wakes() const override { return true; }
  bool notices_outages() const override { return true; }
  void wake_by(const std::function<void()>& wake) override {
    const auto held = hold();
    wake_rank_ = wake;
  }

 private:
  template <auto is_done, auto end>
  class Values final : public Load {
   public:
    Values(TlsTransport& transport, TlsLink& link, std::uint64_t number)
        : transport_(transport), link_(link), number_(number) {}
    ~Values() override {
      const auto held = transport_.hold();
      (link_.*end)(number_);
    }
    bool done() override {
      const auto held = transport_.hold();
      return (link_.*is_done)(number_);
    }

   private:
    TlsTransport& transport_;
    TlsLink& link_;
    std::uint64_t number_;
  };

  /// Whoever waits holds `turn_`, so the busy thread cannot take `mutex_` again before the rank.
  std::unique_lock<std::mutex> hold() {
    const std::lock_guard next(turn_);
    return std::unique_lock(mutex_);
  }

  void wake_thread() const { eventfd_write(event_.descriptor(), 1); }

  /// Small messages leave without a change of threads.
  void start_writing(TlsLink& link) {
    const TlsLink::Progress written = link.write();
    if (written.news) wake_rank_();
    if (written.more || (link.stream().awaited().events & POLLOUT) != 0) wake_thread();
  }

  void serve() noexcept {
    // A link may hold bytes that came with its handshake.
    std::vector<pollfd> files(links_.size(), {-1, 0, POLLIN});
    files.push_back({event_.descriptor(), POLLIN, 0});
    std::vector<bool> unread(links_.size());
    try {
      while (!ending_) {
        const bool more = move_bytes(files, unread);
        poll(files.data(), files.size(), more ? 0 : -1);
        eventfd_t count = 0;
        if (files.back().revents != 0) eventfd_read(event_.descriptor(), &count);
      }
    } catch (...) {
      const auto held = hold();
      thrown_ = std::current_exception();
    }
  }

  /// Gives each link a turn, and renews its entries in both lists. Whether work is left.
  bool move_bytes(std::vector<pollfd>& files, std::vector<bool>& unread) {
    bool more = false, news = false;
    std::size_t index = 0;
    const auto held = hold();
    for (auto& [rank, link] : links_) {
      const bool ready = files[index].revents != 0 || unread[index];
      const TlsLink::Progress read = ready ? link.read(notes_) : TlsLink::Progress{};
      const TlsLink::Progress written = link.write();
      news = news || read.news || written.news;
      more = more || read.more || written.more;
      unread[index] = read.more;
      files[index++] = link.stream().awaited();
    }
    if (news) wake_rank_();
    return more;
  }

  void inspect_links() {
    const auto now = Clock::now();
    if (now - inspected_ < between_inspections) return;
    inspected_ = now;
    const base::Seconds outage = member().contact().outage;
    std::vector<int> silent;
    for (const auto& [rank, link] : links_) {
      const base::Seconds silence = link.stream().socket().silence();
      if (!link.stream().alive()) return lost(rank, "the connection was closed");
      // The coordinator's limit ends first: it knows which of the two machines is cut off.
      if (silence > outage + between_probes)
        lost(rank, fmt::format("the network between them has been down for {:g} s (outage_seconds)",
                               outage.count()));
      if (silence > silence_worth_telling) silent.push_back(rank);
    }
    if (in_outage_ == silent.empty()) tell_of_outage(silent);
    in_outage_ = !silent.empty();
  }

  void tell_of_outage(const std::vector<int>& silent) {
    const Contact& contact = member().contact();
    const Hosts& hosts = member().generation().hosts;
    const std::string own = hosts.name(member().generation().rank);
    if (silent.empty()) return contact.tell(own + " reaches all ranks again");
    contact.tell(fmt::format("{} cannot reach {}; waiting for the network for up to {:g} s", own,
                             hosts.names(silent), contact.outage.count()));
  }

  std::mutex turn_;
  std::mutex mutex_;  ///< of the next four
  std::map<int, TlsLink> links_;
  std::vector<Note> notes_;
  std::function<void()> wake_rank_ = [] {};
  std::exception_ptr thrown_;  ///< in the thread
  Clock::time_point inspected_;
  bool in_outage_ = false;
  Socket event_{eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
  std::atomic<bool> ending_ = false;
  std::thread thread_;
};

}  // namespace

std::unique_ptr<ClusterTransport> tls_transport(Member& member, const std::vector<int>& others) {
  return std::make_unique<TlsTransport>(member, others);
}

}  // namespace parajoule::comm

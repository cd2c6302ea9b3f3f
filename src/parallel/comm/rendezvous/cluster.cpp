#include "parallel/comm/rendezvous/cluster.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <exception>
#include <list>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <sys/resource.h>

#include "base/error.h"
#include "parallel/comm/group.h"
#include "parallel/comm/rendezvous/channel.h"
#include "parallel/comm/rendezvous/contact.h"
#include "parallel/comm/rendezvous/listener.h"
#include "parallel/comm/rendezvous/member.h"
#include "parallel/comm/rendezvous/settle.h"
#include "parallel/comm/rendezvous/sockets.h"
#include "parallel/comm/switchboard.h"
#include "parallel/comm/transport/cluster_transport.h"

namespace parajoule::comm {
namespace {

// The coordinator's decisions: who is admitted, who belongs to which generation, who is out.

/// A process that has connected to the coordinator.
struct Peer {
  explicit Peer(std::unique_ptr<TlsStream> stream)
      : address(stream->socket().peer_address()),
        reached(stream->socket().local_address()),
        channel(std::move(stream)) {}

  std::string address;  ///< its own
  std::string reached;  ///< the one of this machine that it connected to
  Channel channel;
  std::string host;
  int id = -1;         ///< from its admission until it is out
  int rank = -1;       ///< in the current generation
  bool ready = false;  ///< for the next one
  std::optional<std::string> part;
};

class Roster {
 public:
  /// `peers` belongs to the caller, who calls `gone` before it removes one.
  Roster(const Contact& contact, std::list<Peer>& peers) : contact_(contact), peers_(peers) {}

  void take(Peer& peer, const Channel::Message& message);
  void gone(Peer& peer);
  /// Starts a generation if its ranks are ready, and gives up on those that are too late.
  void advance();

  bool someone_waits() const;

 private:
  using Clock = std::chrono::steady_clock;

  void greet(Peer& peer, const Channel::Message& hello);
  std::string objection(const Channel::Message& hello) const;
  void take_part(Peer& peer, std::string part);
  void fail(const Failure& failure);
  void remove(Peer& peer, const std::string& what);
  void end(const char* fault, const std::string& why);
  void await_first();
  void await_next();
  void begin_generation();
  /// In the order of their ranks.
  std::vector<Peer*> members() const;

  const Contact& contact_;
  std::list<Peer>& peers_;
  int generation_ = 0;
  Hosts hosts_;  ///< of that generation
  int next_id_ = contact_.ranks;
  bool broken_ = false;                     ///< the current generation has lost a rank
  std::vector<std::string> changes_;        ///< since it began
  Channel::Message ending_;                 ///< what everyone is told once the run cannot go on
  Clock::time_point since_ = Clock::now();  ///< the first came to the meeting under way
};

bool has_come(const Peer* peer) { return peer->ready || peer->part; }

std::vector<Peer*> Roster::members() const {
  std::vector<Peer*> members;
  for (Peer& peer : peers_)
    if (peer.rank >= 0) members.push_back(&peer);
  std::ranges::sort(members, {}, &Peer::rank);
  return members;
}

bool Roster::someone_waits() const {
  return generation_ > 0 &&
         std::ranges::any_of(peers_, [](const Peer& peer) { return peer.ready && peer.rank < 0; });
}

void Roster::take(Peer& peer, const Channel::Message& message) {
  const std::string kind = text_at(message, 0);
  if (peer.id < 0) {
    if (kind == says::hello) greet(peer, message);
    return;
  }
  const bool current = peer.rank >= 0 && number_at(message, 1) == generation_;
  const bool comes = peer.rank >= 0 && (kind == says::ready || kind == says::part);
  const auto is_there = [](const Peer& other) { return other.rank >= 0 && has_come(&other); };
  if (comes && std::ranges::none_of(peers_, is_there)) since_ = Clock::now();
  if (kind == says::ready) peer.ready = true;
  if (kind == says::part && current && !broken_) take_part(peer, text_at(message, 2));
  if (kind == says::failed && current) fail({number_at(message, 2), text_at(message, 3)});
  if (kind != says::bye) return;
  if (peer.rank == 0 && ending_.empty()) {
    ending_ = {says::over};
    for (Peer& other : peers_) other.channel.send(ending_);
  }
  remove(peer, "left");
}

std::string Roster::objection(const Channel::Message& hello) const {
  const int rank = number_at(hello, 3);
  if (text_at(hello, 1) != contact_.version)
    return fmt::format("it has Parajoule {}, but rank 0 has {}; install the same version",
                       text_at(hello, 1), contact_.version);
  if (rank >= 0 && text_at(hello, 2) != contact_.job)
    return "the port belongs to another job; give this one another PARAJOULE_PORT";
  if (rank >= 0 && number_at(hello, 4) != contact_.ranks)
    return fmt::format("it is one of {} ranks, but rank 0 is one of {}; set the same WORLD_SIZE",
                       text_at(hello, 4), contact_.ranks);
  if ((generation_ > 0 || rank < 0) && !contact_.elastic)
    return "the run takes no further ranks, as it was started without elastic = true";
  const auto same = [rank](const Peer& other) { return other.id == rank; };
  if (generation_ == 0 && rank >= 0 && std::ranges::any_of(peers_, same))
    return "another process has that rank already; give each its own RANK";
  return "";
}

void Roster::greet(Peer& peer, const Channel::Message& hello) {
  if (!ending_.empty()) return peer.channel.send(ending_);
  const int rank = number_at(hello, 3);
  const bool starts = generation_ == 0 && rank >= 0 && rank < contact_.ranks;
  const std::string why = objection(hello);
  if (why.empty()) {
    peer.id = starts ? rank : next_id_++;
    peer.host = text_at(hello, 5);
    return peer.channel.send({says::welcome, std::to_string(peer.id),
                              std::to_string(contact_.ranks), contact_.elastic ? "1" : "0",
                              contact_.settings, contact_.ucx ? "1" : "0", contact_.data});
  }
  const std::string line = fmt::format(
      "{} at {} was refused: {}", rank < 0 ? "a new rank" : Hosts().name(rank), peer.address, why);
  peer.channel.send({says::refused, "usage", line});
  // Waiting for a rank of this very job that will not come is of no use.
  if (starts && text_at(hello, 2) == contact_.job) return end("usage", line);
  contact_.tell(line);
}

void Roster::take_part(Peer& peer, std::string part) {
  peer.part = std::move(part);
  if (std::ranges::any_of(peers_, [](const Peer& one) { return one.rank >= 0 && !one.part; }))
    return;
  Channel::Message all = {says::parts, std::to_string(generation_)};
  const std::vector<Peer*> ranks = members();
  for (Peer* member : ranks) all.push_back(std::exchange(member->part, {}).value_or(""));
  for (Peer* member : ranks) member->channel.send(all);
}

/// The first failure of a generation stands: later ones may follow from it.
void Roster::fail(const Failure& failure) {
  if (!ending_.empty()) return;
  const std::string line = hosts_.line(failure);
  const bool first = !std::exchange(broken_, true);
  if (first) {
    changes_.push_back(line);
    for (Peer* member : members()) {
      member->part.reset();
      member->channel.send(
          {says::failed, std::to_string(generation_), std::to_string(failure.rank), failure.what});
    }
  }
  if (!contact_.elastic || !is_survivable(failure)) return end("peer", line);
  for (Peer* member : members()) {
    if (!first || member->rank != failure.rank) continue;
    member->channel.send({says::refused, "peer", line + "; the run goes on without it"});
    member->id = member->rank = -1;
    member->ready = false;
  }
}

void Roster::remove(Peer& peer, const std::string& what) {
  const int rank = std::exchange(peer.rank, -1);
  peer.id = -1;
  peer.ready = false;
  if (rank < 0) return;
  if (broken_) changes_.push_back(hosts_.line({rank, what}));
  fail({rank, what});
}

void Roster::gone(Peer& peer) { remove(peer, fate_of(peer.channel, contact_)); }

void Roster::end(const char* fault, const std::string& why) {
  ending_ = {says::refused, fault, why};
  for (Peer& peer : peers_)
    if (peer.id >= 0) peer.channel.send(ending_);
}

void Roster::advance() {
  if (!ending_.empty()) return;
  if (generation_ == 0) return await_first();
  await_next();
}

void Roster::await_first() {
  std::vector<bool> there(std::size_t(contact_.ranks));
  for (const Peer& peer : peers_)
    if (peer.ready && peer.id < contact_.ranks) there[std::size_t(peer.id)] = true;
  std::vector<int> missing;
  for (int rank = 0; rank < contact_.ranks; ++rank)
    if (!there[std::size_t(rank)]) missing.push_back(rank);
  if (missing.empty()) return begin_generation();
  if (Clock::now() - since_ < contact_.connect) return;
  const bool local = is_loopback(contact_.listen);
  end("peer",
      fmt::format("{} did not connect to rank 0 at {} within {:g} s; {}", hosts_.names(missing),
                  endpoint_text(contact_.listen, contact_.port), contact_.connect.count(),
                  local ? "other machines cannot reach this address: set MASTER_ADDR or "
                          "PARAJOULE_LISTEN to one that they can"
                        : "check the firewall, or raise PARAJOULE_CONNECT_SECONDS"));
}

void Roster::await_next() {
  const std::vector<Peer*> ranks = members();
  if (std::ranges::none_of(ranks, has_come)) return;
  if (std::ranges::all_of(ranks, &Peer::ready)) return begin_generation();
  if (Clock::now() - since_ < contact_.give_up) return;
  const std::string what =
      fmt::format("did not come to meet the others within {:g} s", contact_.give_up.count());
  std::vector<Peer*> late = ranks;
  std::erase_if(late, has_come);
  for (Peer* member : late) {
    const Channel::Message out = {says::refused, "peer", hosts_.line({member->rank, what})};
    remove(*member, what);
    member->channel.send(out);
  }
  since_ = Clock::now();
}

void Roster::begin_generation() {
  std::vector<Peer*> ranks;
  for (Peer& peer : peers_)
    if (peer.ready && (generation_ > 0 || peer.id < contact_.ranks)) ranks.push_back(&peer);
  std::ranges::sort(ranks, {},
                    [](const Peer* peer) { return std::pair(peer->rank < 0, peer->id); });
  std::string address;  // by which other machines know this one
  hosts_ = {};
  for (const Peer* peer : ranks) {
    if (!is_loopback(peer->reached)) address = peer->reached;
    if (generation_ > 0 && peer->rank < 0)
      changes_.push_back(
          fmt::format("a process on {} joined as rank {}", peer->host, hosts_.of_ranks.size()));
    hosts_.of_ranks.push_back(peer->host);
  }
  const std::string change = fmt::format("{}", fmt::join(std::exchange(changes_, {}), "; "));
  ++generation_;
  broken_ = false;
  int rank = 0;
  for (Peer* peer : ranks) {
    peer->rank = rank++;
    peer->ready = false;
    peer->part.reset();
    Channel::Message world = {says::world,
                              std::to_string(generation_),
                              std::to_string(peer->rank),
                              std::to_string(ranks.size()),
                              address,
                              change};
    world.insert(world.end(), hosts_.of_ranks.begin(), hosts_.of_ranks.end());
    peer->channel.send(world);
  }
}

// The thread of rank 0 to which all ranks without MPI stay connected. It introduces them to each
// other and tells them of failures; the values of sums and messages do not pass through it.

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
  void hear(Peer& peer);

  Contact contact_;
  Listener listener_;
  std::list<Peer> peers_;
  Roster roster_{contact_, peers_};
  std::atomic<bool> someone_waits_ = false;
  std::atomic<bool> ending_ = false;
  std::thread thread_;
};

constexpr int round_milliseconds = 100;
constexpr base::Seconds last_news{2};

/// Each rank takes one, and the usual soft limit is 1024.
void allow_descriptors(int ranks) {
  rlimit limit = {};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  const rlim_t wanted = 1024 + 3 * rlim_t(ranks);
  limit.rlim_cur = std::max(limit.rlim_cur, std::min(limit.rlim_max, wanted));
  setrlimit(RLIMIT_NOFILE, &limit);
}

Coordinator::Coordinator(Contact contact)
    : contact_(std::move(contact)),
      listener_(listen_at(contact_.listen.empty() ? contact_.host : contact_.listen, contact_.port),
                contact_.secret.text, [this](const std::string& address) {
                  contact_.tell(fmt::format(
                      "a process at {} was refused: it does not know the secret", address));
                }) {
  contact_.listen = listener_.socket().local_address();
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
  std::vector<pollfd> files = listener_.awaited();
  std::size_t file = files.size();
  for (const Peer& peer : peers_) files.push_back(peer.channel.stream().awaited());
  poll(files.data(), files.size(), round_milliseconds);
  for (Peer& peer : peers_)
    if (files[file++].revents != 0) hear(peer);
  for (auto& stream : listener_.admit()) {
    stream->socket().keep_alive(base::Seconds(1), contact_.outage);
    hear(peers_.emplace_back(std::move(stream)));
  }
  peers_.remove_if([this](Peer& peer) {
    if (!peer.channel.alive()) roster_.gone(peer);
    return !peer.channel.alive();
  });
  roster_.advance();
  someone_waits_ = roster_.someone_waits();
}

void Coordinator::hear(Peer& peer) {
  // NOLINTNEXTLINE(bugprone-unchecked-optional-access): the condition checks it
  while (const auto message = peer.channel.receive()) roster_.take(peer, *message);
}

/// Rank 0's own machine may not know the address by which the others reach it.
Contact by_way_of(const Coordinator* coordinator, Contact contact) {
  if (coordinator) contact.host = coordinator->address();
  return contact;
}

bool has_fault(const std::exception& thrown, base::Fault fault) {
  const auto* error = dynamic_cast<const base::Error*>(&thrown);
  return error && error->fault == fault;
}

}  // namespace

struct Cluster::Parts {
  explicit Parts(const Contact& contact)
      : coordinator(contact.rank == 0 ? std::make_unique<Coordinator>(contact) : nullptr),
        member(by_way_of(coordinator.get(), contact)) {}

  void run(const Options& options, const std::function<void(Communicator&)>& body);
  std::optional<Failure> known_failure();
  /// Tells the others why this rank's generation ends. Whether this rank is in the next one.
  bool survives(const std::exception& error);

  std::unique_ptr<Coordinator> coordinator;
  Member member;
  std::unique_ptr<Switchboard> board;  ///< of the generation under way
};

void Cluster::Parts::run(const Options& options, const std::function<void(Communicator&)>& body) {
  allow_descriptors(member.generation().ranks);
  ClusterTransport* wire = nullptr;
  const auto all_gather = [&](const std::string& own) { return member.all_gather(own); };
  const auto make_wire = [&](const std::vector<int>& others) {
    std::unique_ptr<ClusterTransport> made =
        member.welcome().ucx ? ucx_transport(member, others) : tls_transport(member, others);
    wire = made.get();
    return made;
  };
  board = std::make_unique<Switchboard>(settle(
      {member.generation().rank, all_gather, make_wire, member.contact().own_host}, options));
  if (wire) wire->wake_by([waiting = board.get()] { waiting->wake(); });
  Group world(*board);
  body(world);
  world.barrier();
  board->leave();
  // Others may still need what this rank has sent for the barrier.
  member.all_gather("", [wire] {
    if (wire) wire->progress();
  });
}

std::optional<Failure> Cluster::Parts::known_failure() {
  if (!board) return member.failure();
  const Switchboard::Held held = board->hold();
  const auto here = board->seat().node.failure();
  return here ? here : member.failure();
}

bool Cluster::Parts::survives(const std::exception& error) {
  const int rank = member.generation().rank;
  const bool elastic = member.welcome().elastic;
  // What is wrong with one machine is no reason for the others to end.
  const bool leaves = elastic && rank != 0 && has_fault(error, base::Fault::environment);
  Failure failure{rank, fmt::format("{}: {}", leaves ? "left" : "failed", error.what())};
  bool of_another = false;
  if (const auto* unsettled = dynamic_cast<const Unsettled*>(&error); unsettled && elastic) {
    failure = {unsettled->rank, fmt::format("left: {}", error.what())};
    of_another = unsettled->rank != rank;
  } else if (const auto known = known_failure(); known && has_fault(error, base::Fault::peer)) {
    failure = *known;
    of_another = true;
  }
  member.fail(failure);
  if (board) board->fail(failure);
  return elastic && of_another && is_survivable(failure);
}

Cluster::Cluster(const Contact& contact) : parts_(std::make_unique<Parts>(contact)) {}

Cluster::~Cluster() = default;

const Welcome& Cluster::welcome() const { return parts_->member.welcome(); }

Cluster::End Cluster::run(const Options& options, const std::function<void(Communicator&)>& body) {
  check(options);
  if (!parts_->member.meet()) return End::over;
  End end = End::finished;
  try {
    parts_->run(options, body);
  } catch (const std::exception& error) {
    if (!parts_->survives(error)) throw;
    end = End::rank_lost;
  }
  parts_->board.reset();
  return end;
}

int Cluster::generation() const { return parts_->member.generation().number; }

const std::string& Cluster::change() const { return parts_->member.generation().change; }

const std::string& Cluster::address() const { return parts_->member.generation().address; }

bool Cluster::goes_on() const {
  const auto failure = parts_->known_failure();
  return welcome().elastic && failure && is_survivable(*failure);
}

bool Cluster::someone_waits() const {
  return parts_->coordinator && parts_->coordinator->someone_waits();
}

void Cluster::leave() { parts_->member.leave(); }

}  // namespace parajoule::comm

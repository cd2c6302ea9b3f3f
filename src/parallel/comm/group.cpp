#include "parallel/comm/group.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <exception>
#include <memory>
#include <numeric>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/seed.h"
#include "parallel/comm/collectives/call.h"
#include "parallel/comm/service.h"
#include "parallel/comm/switchboard.h"

namespace parajoule::comm {
namespace {

// The service of a rank that really runs.

/// Something that another thread of this rank brings about. No other rank is missed meanwhile.
class Condition final : public Moving {
 public:
  explicit Condition(std::function<bool()> holds) : holds_(std::move(holds)) {}
  void advance() override {}
  bool finished() const override { return holds_(); }
  Absence absence() const override { return {"its own service"}; }

 private:
  std::function<bool()> holds_;
};

/// Waits at the switchboard, so that a failure of any rank ends the wait.
class TicketLock final : public Lock {
 public:
  explicit TicketLock(Switchboard& board) : board_(board) {}

  void lock() override {
    const std::uint64_t ticket = drawn_++;
    if (served_ == ticket) return;
    Condition turn([this, ticket] { return served_ == ticket; });
    board_.wait(turn);
  }
  void unlock() override {
    if (++served_ != drawn_) board_.wake();
  }

 private:
  Switchboard& board_;
  std::atomic<std::uint64_t> drawn_ = 0, served_ = 0;
};

class ServiceThread final : public Service {
 public:
  ServiceThread(Switchboard& board, std::unique_ptr<Communicator> group)
      : board_(board), group_(std::move(group)) {}
  ~ServiceThread() override {
    if (!thread_.joinable()) return;
    dismissed_ = true;
    board_.wake();
    thread_.join();
  }

  Communicator& group() override { return *group_; }
  std::unique_ptr<Lock> make_lock() override { return std::make_unique<TicketLock>(board_); }

  void start(std::function<void()> body) override {
    base::ensure(!thread_.joinable(), "a service runs one function at a time");
    ended_ = false;
    thread_ = std::thread([this, body = std::move(body)] { run(body); });
  }

  void join() override {
    if (!thread_.joinable()) return;
    Condition end([this] { return ended_.load(); });
    board_.wait(end);
    thread_.join();
    if (failure_) std::rethrow_exception(std::exchange(failure_, nullptr));
  }

 private:
  void run(const std::function<void()>& body) {
    Switchboard::give_up_when(dismissed_);
    try {
      body();
    } catch (const std::exception& error) {
      failure_ = std::current_exception();
      if (!dismissed_)
        board_.fail({board_.seat().rank, fmt::format("failed in its service: {}", error.what())});
    }
    ended_ = true;
    board_.wake();
  }

  Switchboard& board_;
  std::unique_ptr<Communicator> group_;
  std::atomic<bool> dismissed_ = false, ended_ = false;
  std::exception_ptr failure_;
  std::thread thread_;
};

/// A thread that shares the rank's switchboard, which outlives it, and speaks through `group`.
std::unique_ptr<Service> service_thread(Switchboard& board, std::unique_ptr<Communicator> group) {
  return std::make_unique<ServiceThread>(board, std::move(group));
}

std::vector<int> all_ranks(const Nodes& world) {
  std::vector<int> ranks(world.node.size());
  std::iota(ranks.begin(), ranks.end(), 0);
  return ranks;
}

/// A number for a list of ranks that no other list has.
std::uint64_t name_of(const std::vector<int>& ranks, std::uint64_t family) {
  std::uint64_t name = family;
  for (int rank : ranks) name = base::Stream{name, std::uint64_t(rank)}();
  return name;
}

base::Vector on_host(base::Vector values) {
  if (!values.empty() && values.place() != base::Place::host)
    base::ensure(false, "values that ranks exchange lie on the host");
  return values;
}

}  // namespace

/// Waits for a message without taking it.
class Group::Arrival final : public Moving {
 public:
  Arrival(const Group& group, Messages::Key key, std::vector<int> from)
      : group_(group), key_(key), from_(std::move(from)) {}
  void advance() override {}
  bool finished() const override { return group_.look(key_, from_).has_value(); }
  Absence absence() const override {
    if (group_.of_service_) return {"a request"};  // nobody has to send one
    return {fmt::format("a message with tag {}", key_.tag), from_, Absence::Need::one};
  }

 private:
  const Group& group_;
  Messages::Key key_;
  std::vector<int> from_;
};

Group::Group(Switchboard& board) : Group(board, all_ranks(board.seat().nodes), 0) {}

Group::Group(Switchboard& board, std::vector<int> ranks, std::uint64_t family)
    : board_(board),
      topology_(std::make_shared<Topology>(std::move(ranks), board.seat().nodes)),
      own_(topology_->member_of(board.seat().rank)),
      family_(family) {
  const auto held = board_.hold();
  // Not agreed with anyone: all members make the groups of one list in one order.
  const std::uint64_t name = name_of(topology_->ranks(), family);
  context_ = base::Stream{name, board_.count_group(name)}();
}

Group::Group(const Group& other, OfService)
    : board_(other.board_),
      topology_(other.topology_),
      own_(other.own_),
      context_(other.context_),
      family_(other.context_),
      of_service_(true) {}

Group::~Group() {
  const auto held = board_.hold();
  for (std::uint64_t place : allocated_) board_.seat().memory.give_back(place);
}

base::Vector Group::allocate(base::Element element, std::size_t count) {
  const auto held = board_.hold();
  Memory& memory = board_.seat().memory;
  allocated_.push_back(memory.take_cleared(count * base::bytes_of(element)));
  return base::Vector(memory.at(allocated_.back()), count, element);
}

Request Group::start(const Collective& call) {
  base::ensure(!of_service_, "a service makes a group for its collectives");
  const auto held = board_.hold();
  const Occasion occasion{.board = board_,
                          .topology = topology_,
                          .context = context_,
                          .sequence = ++collectives_,
                          .own = own_};
  return board_.begin(std::make_unique<Call>(occasion, call));
}

Request Group::start_send(base::Vector values, int to, int tag) {
  check_member(to, "a message goes to");
  const auto held = board_.hold();
  return board_.begin(
      board_.messages().send({context_, 0, tag}, topology_->rank_of(to), on_host(values)));
}

Request Group::start_receive(base::Vector values, int from, int tag) {
  const auto held = board_.hold();
  return board_.begin(
      board_.messages().receive({context_, 0, tag}, senders(from), on_host(values)));
}

std::optional<Communicator::Arrived> Group::arrived(int from, int tag) {
  board_.progress();
  return look({context_, 0, tag}, senders(from));
}

Communicator::Arrived Group::await(int from, int tag) {
  const Messages::Key key{context_, 0, tag};
  Arrival arrival(*this, key, senders(from));
  board_.wait(arrival);
  return *look(key, senders(from));
}

std::unique_ptr<Communicator> Group::group(std::span<const int> ranks) {
  std::vector<int> world;
  for (int member : ranks) {
    check_member(member, "a group is made of");
    world.push_back(topology_->rank_of(member));
  }
  if (!std::ranges::contains(ranks, own_))
    base::ensure(false, fmt::format("rank {} makes only groups that it belongs to", own_));
  return std::unique_ptr<Communicator>(new Group(board_, std::move(world), family_));
}

std::unique_ptr<Service> Group::beside() {
  return service_thread(board_, std::unique_ptr<Communicator>(new Group(*this, OfService())));
}

Communicator::Traffic Group::traffic() const {
  const auto held = board_.hold();
  return board_.seat().traffic.total();
}

std::vector<int> Group::senders(int from) const {
  if (from == anyone) return topology_->ranks();
  check_member(from, "a message comes from");
  return {topology_->rank_of(from)};
}

void Group::check_member(int member, std::string_view what) const {
  if (member >= 0 && member < size()) return;
  base::ensure(false, fmt::format("{} one of {} ranks, not {}", what, size(), member));
}

std::optional<Communicator::Arrived> Group::look(const Messages::Key& key,
                                                 std::span<const int> from) const {
  const auto held = board_.hold();
  const Note* note = board_.messages().arrived(key, from);
  if (!note) return std::nullopt;
  return Arrived{topology_->member_of(note->from), note->count};
}

}  // namespace parajoule::comm

#include "parallel/virtual_time/group.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <exception>
#include <memory>
#include <new>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "parallel/comm/communicator.h"
#include "parallel/virtual_time/kernel.h"

namespace parajoule::virtual_time {
namespace {

// The service of a rank in virtual time.

class TicketLock final : public comm::Lock, public Awaited {
 public:
  explicit TicketLock(Runner& owner) : owner_(owner) {}

  void lock() override {
    owner_.kernel.settle();
    const std::uint64_t ticket = drawn_++;
    while (served_ != ticket) owner_.kernel.listen(*this);
  }
  void unlock() override {
    // The clock of whoever holds it may be ahead: the lock is free only then.
    if (std::uncaught_exceptions() == 0) owner_.kernel.settle();
    if (++served_ != drawn_) owner_.kernel.tell(owner_);
  }
  comm::Absence absence() const override { return {.what = "a lock", .ranks = {owner_.rank}}; }

 private:
  Runner& owner_;
  std::uint64_t drawn_ = 0, served_ = 0;
};

class ServiceFiber final : public comm::Service, public Awaited {
 public:
  ServiceFiber(Runner& owner, std::unique_ptr<comm::Communicator> group)
      : owner_(owner), group_(std::move(group)) {}
  ~ServiceFiber() override {
    if (runner_) owner_.kernel.dismiss(*runner_);
  }

  comm::Communicator& group() override { return *group_; }
  std::unique_ptr<comm::Lock> make_lock() override { return std::make_unique<TicketLock>(owner_); }

  void start(std::function<void()> body) override {
    base::ensure(!runner_, "a service runs one function at a time");
    ended_ = false;
    body_ = [this, body = std::move(body)](Runner&) {
      body();
      owner_.kernel.settle();
      ended_ = true;
      owner_.kernel.tell(owner_);
    };
    runner_ = &owner_.kernel.start_beside(owner_, body_);
  }

  void join() override {
    if (!runner_) return;
    owner_.kernel.settle();
    while (!ended_) owner_.kernel.listen(*this);
    owner_.kernel.dismiss(*std::exchange(runner_, nullptr));
  }

  comm::Absence absence() const override {
    return {.what = "the end of its service", .ranks = {owner_.rank}};
  }

 private:
  Runner& owner_;
  std::unique_ptr<comm::Communicator> group_;
  std::function<void(Runner&)> body_;
  Runner* runner_ = nullptr;
  bool ended_ = false;
};

/// A fiber with a clock of its own beside the rank `owner`, which speaks through `group`. What it
/// sends counts as the rank's traffic; what it computes takes none of the rank's time.
std::unique_ptr<comm::Service> service_fiber(Runner& owner,
                                             std::unique_ptr<comm::Communicator> group) {
  return std::make_unique<ServiceFiber>(owner, std::move(group));
}

constexpr std::align_val_t line{64};

void give_back(std::byte* memory) { ::operator delete[](memory, line); }

}  // namespace

Group::Group(Exchange& exchange, Runner& own, std::shared_ptr<Circle> circle, Circles::Maker maker)
    : exchange_(exchange),
      own_(own),
      circle_(std::move(circle)),
      member_(topology().member_of(own.rank)),
      maker_(maker) {}

base::Vector Group::allocate(base::Element element, std::size_t count) {
  if (exchange_.kernel.options().numbers == Options::Numbers::none)
    return {nullptr, count, element, base::Place::nowhere, exchange_.operations};
  const std::size_t bytes = std::max<std::size_t>(count * base::bytes_of(element), 1);
  auto* const memory = static_cast<std::byte*>(::operator new[](bytes, line));
  memory_.emplace_back(memory, &give_back);
  std::memset(memory, 0, bytes);
  return {memory, count, element, base::Place::host, exchange_.operations};
}

comm::Request Group::start(const comm::Collective& call) {
  return comm::Request(circle_->start(call, member_));
}

comm::Request Group::start_send(base::Vector values, int to, int tag) {
  check_member(to, "a message goes to");
  return comm::Request(exchange_.messages.send(key(tag), topology().rank_of(to), values));
}

comm::Request Group::start_receive(base::Vector values, int from, int tag) {
  return comm::Request(exchange_.messages.receive(key(tag), senders(from), values));
}

std::optional<comm::Communicator::Arrived> Group::arrived(int from, int tag) {
  const auto message = exchange_.messages.arrived(key(tag), senders(from));
  if (!message) return {};
  return told(*message);
}

comm::Communicator::Arrived Group::await(int from, int tag) {
  return told(exchange_.messages.await(key(tag), senders(from)));
}

std::unique_ptr<comm::Communicator> Group::group(std::span<const int> ranks) {
  std::vector<int> world;
  for (int member : ranks) {
    check_member(member, "a group is made of");
    world.push_back(topology().rank_of(member));
  }
  if (std::ranges::find(ranks, member_) == ranks.end())
    base::ensure(false, fmt::format("rank {} makes only groups that it belongs to", member_));
  return std::make_unique<Group>(exchange_, own_, exchange_.circles.join(world, own_.rank, maker_),
                                 maker_);
}

std::unique_ptr<comm::Service> Group::beside() {
  return service_fiber(own_,
                       std::make_unique<Group>(exchange_, own_, circle_, Circles::Maker::service));
}

void Group::check_member(int member, std::string_view what) const {
  if (member >= 0 && member < size()) return;
  base::ensure(false, fmt::format("{} one of {} ranks, not {}", what, size(), member));
}

Messages::Senders Group::senders(int from) const {
  if (from == anyone) return {.rank = anyone, .all = &topology().ranks()};
  check_member(from, "a message comes from");
  return {.rank = topology().rank_of(from)};
}

}  // namespace parajoule::virtual_time

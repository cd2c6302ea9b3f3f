#include "parallel/capi/world.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/error.h"
#include "parallel/capi/shared.h"

namespace parajoule::capi {
namespace {

using comm::Collective;

[[noreturn]] void not_offered(const std::string& what) {
  throw base::Error(base::Fault::usage, what +
                                            ": torch.distributed does not offer this; choose "
                                            "another method or other options");
}

parajoule_request request(int kind, base::Vector values) {
  parajoule_request request{};
  request.kind = kind;
  request.element = int(values.element());
  request.values = values.data();
  request.count = values.count();
  return request;
}

/// One that the program has started. It moves on by itself, so nothing need be pushed.
class Transfer : public comm::Request::Transfer {
 public:
  Transfer(Requests& requests, std::int64_t number) : requests_(requests), number_(number) {}
  bool done() override {
    if (!over_ && ask(PARAJOULE_DONE) == 1) wait();
    return over_;
  }
  void wait() override {
    if (std::exchange(over_, true)) return;
    ask(PARAJOULE_WAIT);
  }
  void wait_or(const std::function<bool()>& enough) override {
    if (!enough()) wait();
  }

 private:
  std::int64_t ask(int kind) {
    parajoule_request asked{};
    asked.kind = kind;
    asked.transfer = number_;
    return requests_.ask(asked);
  }

  Requests& requests_;
  std::int64_t number_;
  bool over_ = false;
};

int kind_of(const Collective& call) {
  switch (call.kind) {
    case Collective::Kind::sum:
      return PARAJOULE_SUM;
    case Collective::Kind::minimum:
      return PARAJOULE_MINIMUM;
    case Collective::Kind::maximum:
      return PARAJOULE_MAXIMUM;
    case Collective::Kind::broadcast:
      return PARAJOULE_BROADCAST;
    case Collective::Kind::barrier:
      return PARAJOULE_BARRIER;
    case Collective::Kind::all_gather:
      if (!call.lengths.empty()) not_offered("an all-gather of unequal parts");
      return PARAJOULE_ALL_GATHER;
    default:
      not_offered(std::string(comm::name_of(call.kind)));
  }
}

}  // namespace

int World::rank() const {
  return int(std::ranges::find(place_.ranks, place_.rank) - place_.ranks.begin());
}

comm::Nodes World::Place::nodes() const {
  comm::Nodes nodes;
  std::vector<int> seen;
  for (const int member : ranks) {
    const int there = node[std::size_t(member)];
    const auto found = std::ranges::find(seen, there);
    nodes.node.push_back(int(found - seen.begin()));
    if (found == seen.end()) seen.push_back(there);
  }
  return nodes;
}

base::Vector World::allocate(base::Element element, std::size_t count) {
  if (shared_) return shared_->allocate(element, count);
  parajoule_request asked = request(PARAJOULE_ALLOCATE, {nullptr, count, element});
  auto* const place = reinterpret_cast<void*>(requests_.ask(asked));
  if (device_) return {place, count, element, base::Place::device, *device_};
  return {place, count, element};
}

comm::Request World::start(parajoule_request asked, int peer, int tag) {
  asked.group = place_.group;
  asked.peer = place_.ranks[std::size_t(peer)];
  asked.tag = tag;
  return comm::Request(std::make_unique<Transfer>(requests_, requests_.ask(asked)));
}

comm::Request World::start(const Collective& call) {
  const bool sum = call.kind == Collective::Kind::sum;
  if ((sum || call.kind == Collective::Kind::all_gather) && size() > 1) requests_.begin_sum();
  if (shared_) return interruptible(requests_, shared_->start(call));
  const int kind = kind_of(call);
  if (call.codec) not_offered("an encoded sum");
  const base::Element element = call.values.element();
  const bool narrow = element == base::Element::float16 || element == base::Element::bfloat16;
  const bool wide = sum && narrow && size() > 1 && !is_gradient(call.values) &&
                    call.name != Collective::compressed_values;
  if (sum && !wide && call.factor != 1) call.values.scale(call.factor);
  parajoule_request asked = request(kind, call.values);
  if (wide) asked.operation = PARAJOULE_ADD;
  asked.number = wide ? call.factor : 1;
  const bool nothing = call.values.empty() && call.kind != Collective::Kind::barrier;
  return size() == 1 || nothing ? comm::Request() : start(asked, call.root, 0);
}

bool World::is_gradient(base::Vector values) const {
  const auto offset = std::uintptr_t(values.data()) - std::uintptr_t(gradients_.data());
  return offset < gradients_.count() * base::bytes_of(gradients_.element());
}

comm::Request World::start_send(base::Vector values, int to, int tag) {
  if (shared_) return interruptible(requests_, shared_->start_send(values, to, tag));
  return start(request(PARAJOULE_SEND, values), to, tag);
}

comm::Request World::start_receive(base::Vector values, int from, int tag) {
  if (shared_) return interruptible(requests_, shared_->start_receive(values, from, tag));
  if (from == anyone) not_offered("a message from any rank");
  return start(request(PARAJOULE_RECEIVE, values), from, tag);
}

std::optional<comm::Communicator::Arrived> World::arrived(int from, int tag) {
  if (shared_) return shared_->arrived(from, tag);
  not_offered("asking which messages have come");
}
comm::Communicator::Arrived World::await(int from, int tag) {
  if (shared_) return shared_->await(from, tag);
  not_offered("asking which messages have come");
}

std::unique_ptr<comm::Service> World::beside() {
  if (shared_) return shared_->beside();
  not_offered("answering while the rank computes");
}

std::unique_ptr<comm::Communicator> World::group(std::span<const int> ranks) {
  Place place = place_;
  place.ranks.clear();
  for (const int rank : ranks) place.ranks.push_back(place_.ranks[std::size_t(rank)]);
  if (shared_) {
    auto group = std::make_unique<World>(requests_, std::move(place));
    group->own_ = shared_->group(ranks);
    group->use(*group->own_);
    return group;
  }
  parajoule_request asked{};
  asked.kind = PARAJOULE_GROUP;
  asked.ranks = place.ranks.data();
  asked.count = place.ranks.size();
  place.group = int(requests_.ask(asked));
  auto group = std::make_unique<World>(requests_, std::move(place));
  group->device_ = device_;
  group->gradients_ = gradients_;
  return group;
}

}  // namespace parajoule::capi

#include "parallel/methods/pipeline/mailbox.h"

#include <algorithm>
#include <utility>

namespace parajoule::methods::pipeline {
namespace {

/// The elements of the rows `own` that are also among the rows `other`.
base::Range shared_part(base::Range own, base::Range other, std::size_t width) {
  const auto offset = [&](std::size_t row) {
    return (std::clamp(row, own.begin, own.end) - own.begin) * width;
  };
  return {offset(other.begin), offset(other.end)};
}

}  // namespace

base::Range Spread::of(int rank) const {
  return ranks.contains(rank) ? at(ranks.index_of(rank)) : base::Range();
}

std::vector<int> Spread::holders(base::Range rows) const {
  std::vector<int> found;
  for (std::size_t row = rows.begin; row < rows.end; row = bound(found.back() + 1))
    found.push_back(ranks.index_of(
        *std::ranges::upper_bound(ranks.all, row, {}, [&](int rank) { return of(rank).end; })));
  return found;
}

Mailbox::Buffer Mailbox::take(base::Element element, std::size_t count) {
  if (count == 0) return {};
  const auto first = std::ranges::lower_bound(pool_, count, {}, &base::Vector::count);
  auto found = std::find_if(first, pool_.end(), [&](const auto& memory) {
    return memory.use_count() == 1 && memory->element() == element;
  });
  if (found == pool_.end())
    found = pool_.insert(first, std::make_shared<base::Vector>(group_.allocate(element, count)));
  return {*found, (**found)[{0, count}]};
}

Mailbox::Buffer Mailbox::take_list(std::size_t count) {
  if (!on_gpu_) return take(base::Element::int64, count);
  const auto list = std::make_shared<std::vector<std::int64_t>>(count);
  return {list, base::Vector(std::span(*list))};
}

/// A GPU would start this message together with the next, and its peer might not.
comm::Request Mailbox::alone(comm::Request message) const {
  if (on_gpu_) message.done();
  return message;
}

void Mailbox::send(Buffer buffer, int to, int tag) {
  Parcel& parcel = outgoing_.emplace_back(Parcel{std::move(buffer)});
  parcel.requests.push_back(alone(group_.start_send(parcel.buffer.values, to, tag)));
}

void Mailbox::send(const Route& route, base::Vector rows) {
  const base::Range own = route.from.of(group_.rank());
  for (const int holder : route.to.holders(own)) {
    const int rank = route.to.ranks[holder];
    const base::Range part = shared_part(own, route.to.of(rank), route.width);
    if (part.size() == 0) continue;
    if (rank == group_.rank()) {
      expect(route);
      incoming_.at(route.tag).buffer.values[shared_part(route.to.of(rank), own, route.width)].cast(
          rows[part]);
    } else {
      const Buffer copy = take(element_, part.size());
      copy.values.cast(rows[part]);
      send(copy, rank, route.tag);
    }
  }
}

void Mailbox::expect(const Route& route) {
  if (incoming_.contains(route.tag)) return;
  const base::Range own = route.to.of(group_.rank());
  Parcel& parcel = incoming_[route.tag];
  parcel.buffer = take(element_, own.size() * route.width);
  for (const int holder : route.from.holders(own)) {
    const int rank = route.from.ranks[holder];
    const base::Range part = shared_part(own, route.from.of(rank), route.width);
    if (part.size() > 0 && rank != group_.rank())
      parcel.requests.push_back(
          alone(group_.start_receive(parcel.buffer.values[part], rank, route.tag)));
  }
}

Mailbox::Buffer Mailbox::receive(const Route& route) {
  expect(route);
  const auto parcel = incoming_.extract(route.tag);
  for (comm::Request& request : parcel.mapped().requests) request.wait();
  return parcel.mapped().buffer;
}

void Mailbox::poll() {
  const auto done = [](Parcel& parcel) {
    return std::ranges::all_of(parcel.requests, &comm::Request::done);
  };
  for (auto& [tag, parcel] : incoming_)
    if (!done(parcel)) break;
  outgoing_.remove_if(done);
}

void Mailbox::flush() {
  for (; !outgoing_.empty(); outgoing_.pop_front()) outgoing_.front().requests.front().wait();
}

}  // namespace parajoule::methods::pipeline

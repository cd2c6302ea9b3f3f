#include "parallel/capi/relay.h"

#include <algorithm>
#include <utility>

#include "base/error.h"

namespace parajoule::capi {

class Relay::Sending final : public comm::Transport::Load {
 public:
  Sending(Relay& relay, std::shared_ptr<Parcel> parcel)
      : relay_(relay), parcel_(std::move(parcel)) {}
  bool done() override {
    const std::lock_guard lock(relay_.mutex_);
    return parcel_->moved;
  }

 private:
  Relay& relay_;
  std::shared_ptr<Parcel> parcel_;
};

class Relay::Receiving final : public comm::Transport::Load {
 public:
  Receiving(Relay& relay, const Head& wanted, std::span<std::byte> values)
      : relay_(relay), wanted_(wanted), values_(values) {}
  bool done() override {
    if (done_) return true;
    std::unique_lock lock(relay_.mutex_);
    const auto found = relay_.mailboxes_[wanted_.to].values.extract({wanted_.from, wanted_.number});
    lock.unlock();
    if (!found) return false;
    const Parcel& parcel = *found.mapped();
    base::ensure(parcel.head.bytes == values_.size(), "values are as long as their note says");
    std::copy_n(parcel.body.get(), values_.size(), values_.data());
    return done_ = true;
  }

 private:
  Relay& relay_;
  Head wanted_;
  std::span<std::byte> values_;
  bool done_ = false;
};

class Relay::Line final : public comm::Transport {
 public:
  Line(Relay& relay, int rank) : relay_(relay), rank_(rank) {}

  void post(int to, const comm::Note& note) override {
    auto parcel = packed({.kind = Kind::note, .from = rank_, .to = to, .note = note}, {});
    const std::lock_guard lock(relay_.mutex_);
    Relay::post(relay_.peer_of(to), std::move(parcel));
  }
  void collect(std::vector<comm::Note>& into) override {
    const std::lock_guard lock(relay_.mutex_);
    std::vector<comm::Note>& notes = relay_.mailboxes_[rank_].notes;
    into.insert(into.end(), notes.begin(), notes.end());
    notes.clear();
  }
  std::unique_ptr<Load> send(int to, std::uint64_t number,
                             std::span<const std::byte> values) override {
    auto parcel = packed({.kind = Kind::values, .from = rank_, .to = to, .number = number}, values);
    const std::lock_guard lock(relay_.mutex_);
    Relay::post(relay_.peer_of(to), parcel);
    return std::make_unique<Sending>(relay_, std::move(parcel));
  }
  std::unique_ptr<Load> receive(int from, std::uint64_t number,
                                std::span<std::byte> values) override {
    return std::make_unique<Receiving>(relay_, Head{.from = from, .to = rank_, .number = number},
                                       values);
  }
  bool carrying() const override { return false; }
  bool wakes() const override { return true; }

  void fail(const comm::Failure& failure) noexcept override {
    const std::lock_guard lock(relay_.mutex_);
    if (std::exchange(relay_.failure_told_, true)) return;
    for (auto& [process, peer] : relay_.peers_)
      Relay::post(peer, packed({.kind = Kind::failure, .from = failure.rank},
                               std::as_bytes(std::span(failure.what))));
  }
  std::optional<comm::Failure> failure() const override {
    const std::lock_guard lock(relay_.mutex_);
    return relay_.failure_;
  }

 private:
  Relay& relay_;
  int rank_;
};

Relay::Relay(std::vector<int> process, const std::vector<int>& peers)
    : process_(std::move(process)) {
  for (const int peer : peers) peers_.try_emplace(peer);
}

std::unique_ptr<comm::Transport> Relay::wire(int rank) {
  return std::make_unique<Line>(*this, rank);
}

/// With a copy: a send may be abandoned while the program still reads its values.
std::shared_ptr<Relay::Parcel> Relay::packed(Head head, std::span<const std::byte> body) {
  head.bytes = body.size();
  auto parcel = std::make_shared<Parcel>(Parcel{.head = head});
  if (body.empty()) return parcel;
  parcel->body.reset(new std::byte[body.size()]);
  std::ranges::copy(body, parcel->body.get());
  return parcel;
}

void Relay::post(Peer& peer, std::shared_ptr<Parcel> parcel) {
  if (peer.closed) return;
  peer.closed = parcel->head.kind == Kind::goodbye;
  peer.waiting.push_back(std::move(parcel));
  peer.posted.notify_one();
}

std::span<std::byte> Relay::outgoing(int process) {
  std::unique_lock lock(mutex_);
  Peer& peer = peers_.at(process);
  if (const auto last = peer.going) {
    if (!std::exchange(last->head_moved, true) && last->body)
      return {last->body.get(), last->head.bytes};
    last->moved = true;
    peer.going.reset();
    if (last->body) wake_();
  }
  peer.posted.wait(lock, [&] { return peer.closed || !peer.waiting.empty(); });
  if (peer.waiting.empty()) return {};
  peer.going = std::move(peer.waiting.front());
  peer.waiting.pop_front();
  return std::as_writable_bytes(std::span(&peer.going->head, 1));
}

std::span<std::byte> Relay::incoming(int process) {
  const std::lock_guard lock(mutex_);
  Peer& peer = peers_.at(process);
  if (Parcel* const last = peer.coming.get()) {
    if (!std::exchange(last->head_moved, true) && last->head.bytes > 0) {
      last->body.reset(new std::byte[last->head.bytes]);
      return {last->body.get(), last->head.bytes};
    }
    const bool more = last->head.kind != Kind::goodbye;
    deliver(peer);
    if (!more) return {};
  }
  peer.coming = std::make_unique<Parcel>();
  return std::as_writable_bytes(std::span(&peer.coming->head, 1));
}

void Relay::deliver(Peer& peer) {
  std::unique_ptr<Parcel> parcel = std::move(peer.coming);
  const Head head = parcel->head;
  switch (head.kind) {
    case Kind::note:
      mailboxes_[head.to].notes.push_back(head.note);
      break;
    case Kind::values:
      mailboxes_[head.to].values[{head.from, head.number}] = std::move(parcel);
      break;
    case Kind::failure:
      if (!failure_)
        failure_ = {head.from, {reinterpret_cast<const char*>(parcel->body.get()), head.bytes}};
      break;
    case Kind::goodbye:
      post(peer, packed({}, {}));  // so that the thread that receives there ends too
  }
  wake_();
}

void Relay::lost(int process, const std::string& why) {
  const std::lock_guard lock(mutex_);
  Peer& peer = peers_.at(process);
  // After a goodbye, either side may be the first to exit.
  if (!peer.closed && !failure_) failure_ = {process, "died or cannot be reached: " + why};
  peer.closed = true;
  peer.waiting.clear();
  peer.posted.notify_one();
  wake_();
}

void Relay::close() {
  const std::lock_guard lock(mutex_);
  for (auto& [process, peer] : peers_) post(peer, packed({}, {}));
}

}  // namespace parajoule::capi

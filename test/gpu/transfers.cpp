#include "transfers.h"

#include <algorithm>
#include <array>
#include <climits>
#include <cstring>
#include <functional>
#include <utility>

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/narrow.h"
#include "state.h"

namespace standin::nccl {

/// Carries one rank's transfers to another, in order and piece by piece.
struct Channel {
  std::atomic<long> finished;
  std::array<std::atomic<long>, 2> needed;  ///< transfers, by the receiver and by the sender
  std::array<std::atomic<bool>, 2> launched;
  std::atomic<bool> full, joined;
  std::array<char, 96> signature;
  std::array<char, 1 << 20> piece;
};

struct Transfer {
  Channel* channel;
  bool sends;
  long number;
  const char* from;
  std::size_t bytes;
  std::vector<char> received = {};
  std::size_t moved = 0;
  bool over = false;

  bool advance(const std::string& signature) {
    if (over || channel->finished != number || channel->full == sends)
      return channel->finished > number;
    const std::size_t length = std::min(bytes - moved, channel->piece.size());
    if (sends) {
      std::copy_n(signature.c_str(), signature.size() + 1, channel->signature.data());
      std::copy_n(from + moved, length, channel->piece.data());
    } else {
      if (signature != channel->signature.data())
        fatal("NCCL's calls do not match: " + signature + " meets " + channel->signature.data());
      received.insert(received.end(), channel->piece.data(), channel->piece.data() + length);
    }
    moved += length;
    over = moved == bytes;
    channel->full = sends;
    if (over && !sends) ++channel->finished;
    note_progress();
    return false;
  }
};

/// In a collective, each rank sends to each, if only the signature.
struct Exchange {
  Call call;
  std::string signature;
  std::vector<Transfer> transfers = {};
};

namespace {

constexpr int system_error = 2, invalid_argument = 4, in_progress = 7;
constexpr int sum = 0, product = 1, maximum = 2, mean = 4;

using Parts = std::vector<const char*>;

template <class Number>
Number combined(Number a, Number b, int operation) {
  if (operation == sum || operation == mean) return Number(a + b);
  if (operation == product) return Number(a * b);
  return operation == maximum ? std::max(a, b) : std::min(a, b);
}

/// Like NCCL, it rounds after each addition.
template <class Stored, class Read = std::identity, class Write = std::identity>
void reduce_as(const Call& call, const Parts& parts, Read read = {}, Write write = {}) {
  auto* const to = reinterpret_cast<Stored*>(bytes_at(call.to));
  using Number = std::decay_t<decltype(read(*to))>;
  std::memcpy(to, parts[0], call.bytes());
  for (std::size_t rank = 1; rank < parts.size(); ++rank) {
    const auto* const from = reinterpret_cast<const Stored*>(parts[rank]);
    for (std::size_t i = 0; i < call.count; ++i)
      to[i] = write(combined<Number>(read(to[i]), read(from[i]), call.operation));
  }
  if (call.operation != mean) return;
  for (std::size_t i = 0; i < call.count; ++i)
    to[i] = write(Number(read(to[i]) / Number(parts.size())));
}

void reduce(const Call& call, const Parts& parts) {
  using namespace parajoule::base;
  switch (call.type) {
    case 1:
      return reduce_as<std::uint8_t>(call, parts);
    case 2:
      return reduce_as<std::int32_t>(call, parts);
    case 4:
      return reduce_as<std::int64_t>(call, parts);
    case 6:
      return reduce_as<std::uint16_t>(call, parts, from_float16, to_float16);
    case 7:
      return reduce_as<float>(call, parts);
    case 8:
      return reduce_as<double>(call, parts);
    case 9:
      return reduce_as<std::uint16_t>(call, parts, from_bfloat16, to_bfloat16);
    default:
      fatal("no reduction for NCCL's type " + std::to_string(call.type));
  }
}

void deliver(const Exchange& exchange) {
  const Call& call = exchange.call;
  Parts parts;
  for (const Transfer& transfer : exchange.transfers)
    if (!transfer.received.empty()) parts.push_back(transfer.received.data());
  if (parts.empty()) return;
  if (call.kind == "sum" || call.kind.starts_with("reduce")) return reduce(call, parts);
  for (char* to = bytes_at(call.to); const char* part : parts)
    to = std::copy_n(part, call.bytes(), to);
}

bool advance_all(std::vector<Exchange>& exchanges, Need need) {
  bool done = true;
  for (Exchange& exchange : exchanges)
    for (Transfer& transfer : exchange.transfers) {
      std::atomic<long>& needed = transfer.channel->needed[transfer.sends];
      if (need == Need::awaited && needed <= transfer.number) needed = transfer.number + 1;
      done = transfer.advance(exchange.signature) && done;
    }
  if (done) std::ranges::for_each(exchanges, deliver);
  return done;
}

bool any_transfer(const std::vector<Exchange>& exchanges, bool (*test)(const Transfer&)) {
  return std::ranges::any_of(
      exchanges, [&](const Exchange& each) { return std::ranges::any_of(each.transfers, test); });
}

bool is_awaited(const Transfer& own) { return own.channel->needed[!own.sends] > own.number; }
bool is_unconnected(const Transfer& own) { return !own.channel->launched[!own.sends]; }

}  // namespace

std::size_t Call::bytes() const {
  constexpr std::array<std::size_t, 12> sizes{1, 1, 4, 4, 8, 8, 2, 4, 8, 2, 1, 1};
  return count * sizes.at(std::size_t(type));
}

Links::Links(const std::string& name, int rank, int size, bool blocking)
    : rank_(rank),
      size_(size),
      blocking_(blocking),
      just_called_(!blocking),
      launches_left_(rank == 0 ? number("STANDIN_NCCL_ERROR_AFTER", LONG_MAX) : LONG_MAX) {
  const std::size_t bytes = 2 * sizeof(Channel) * std::size_t(size) * std::size_t(size);
  const std::string path = file_of(name + ".channels");
  const int file = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0 || ftruncate(file, off_t(bytes)) != 0) fatal("cannot write " + path);
  void* const memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (memory == MAP_FAILED) fatal("cannot map " + path);
  madvise(memory, bytes, MADV_RANDOM);  // Reading ahead would fill the holes.
  close(file);
  channels_.reset(static_cast<Channel*>(memory), [bytes](Channel* all) { munmap(all, bytes); });
  channel(rank, rank, false).joined = true;
  serve_peers();
}

Channel& Links::channel(int from, int to, bool message) const {
  if (!channels_) fatal("a communicator of NCCL is used after its end");
  return channels_.get()[2 * (from * size_ + to) + int(message)];
}

Exchange Links::exchange_of(const Call& call) {
  using std::to_string;
  const bool message = call.kind == "send" || call.kind == "receive";
  const std::string name = call.kind + " (operation " + to_string(call.operation) + ", root " +
                           to_string(call.peer) + ")";
  Exchange made{call, (message ? "message" : name) + " of " + to_string(call.count) + " x type " +
                          to_string(call.type)};
  const auto add = [&](int from, int to, bool sends) {
    const bool empty = (call.kind == "broadcast" && from != call.peer) ||
                       (call.kind == "reduce" && to != call.peer);
    const int part = call.kind == "reduce_scatter" || call.kind == "alltoall" ? to : 0;
    Channel* const way = &channel(from, to, message);
    way->launched[sends] = true;
    made.transfers.push_back({way, sends, (sends ? sent_ : received_)[way]++,
                              bytes_at(call.from) + std::size_t(part) * call.bytes(),
                              empty ? 0 : call.bytes()});
  };
  for (int peer = 0; peer < size_; ++peer) {
    if (message && peer != call.peer) continue;
    if (call.kind != "receive") add(rank_, peer, true);
    if (call.kind != "send") add(peer, rank_, false);
  }
  return made;
}

int Links::launch(const std::vector<Call>& calls, void* stream) {
  if (error_ != 0) return error_;
  if (pending_ || just_called_) fatal("NCCL is called while its last call is in progress");
  for (const Call& call : calls) {
    if (call.peer < 0 || call.peer >= size_ || call.operation > mean) return invalid_argument;
    for (const void* address : {call.from, static_cast<const void*>(call.to)})
      if (address != nullptr && gpu_of(address) != queue_of(stream).gpu)
        fatal("NCCL is given memory that is not on the GPU of its stream");
  }
  pending_ = std::make_shared<std::vector<Exchange>>();
  for (const Call& call : calls) pending_->push_back(exchange_of(call));
  stream_ = stream;
  just_called_ = !blocking_;
  if (!blocking_) return in_progress;
  enter_stream();
  return 0;
}

void Links::enter_stream() {
  const auto all = std::exchange(pending_, nullptr);
  const auto advance = [this, all, fails = --launches_left_ < 0](Need need) {
    if (fails) error_ = system_error;
    return !channels_ || (!fails && advance_all(*all, need));
  };
  last_ = enqueue(stream_,
                  {advance, [this, all] { return channels_ && any_transfer(*all, is_awaited); }});
}

int Links::status() {
  if (error_ != 0 || blocking_) return error_;
  if (std::exchange(just_called_, false)) return in_progress;
  for (int rank = 0; rank < size_; ++rank)
    if (!channel(rank, rank, false).joined) return in_progress;
  if (pending_ && any_transfer(*pending_, is_unconnected)) return in_progress;
  if (pending_) enter_stream();
  return 0;
}

void Links::abort() { channels_.reset(); }

}  // namespace standin::nccl

#include "parallel/comm/gpu/nccl.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "parallel/comm/collectives/topology.h"
#include "parallel/comm/everyone.h"
#include "parallel/comm/gpu/nccl_stream.h"

namespace parajoule::comm::nccl {
namespace {

using Kind = Collective::Kind;

int type_of(base::Vector values) {
  switch (values.element()) {
    case base::Element::float32:
      return float32;
    case base::Element::float64:
      return float64;
    case base::Element::float16:
      return float16;
    case base::Element::bfloat16:
      return bfloat16;
    case base::Element::int64:
      return int64;
    case base::Element::byte:
      break;
  }
  return uint8;
}

bool on_gpu(base::Vector values) {
  return values.place() == base::Place::device && !values.empty();
}

/// One collective in NCCL's calls, all in place.
struct Translation {
  const Collective& call;
  std::vector<base::Range> parts;
  int rank;
  Comm comm;

  bool in_parts() const {
    return call.kind == Kind::reduce_scatter || call.kind == Kind::all_gather;
  }

  int enqueue(void* stream) const {
    if (call.kind == Kind::broadcast || call.kind == Kind::reduce)
      return with_root(call.values, call.root, stream);
    if (in_parts()) return by_parts(stream);
    const int extreme = call.kind == Kind::minimum ? minimum : maximum;
    return library().all_reduce(call.values.data(), call.values.data(), call.values.count(),
                                type_of(call.values), call.kind == Kind::sum ? sum : extreme, comm,
                                stream);
  }

  int with_root(base::Vector x, int root, void* stream) const {
    if (x.empty()) return success;
    if (call.kind == Kind::broadcast || call.kind == Kind::all_gather)
      return library().broadcast(x.data(), x.data(), x.count(), type_of(x), root, comm, stream);
    return library().reduce(x.data(), x.data(), x.count(), type_of(x), sum, root, comm, stream);
  }

  /// NCCL's own calls need equal parts.
  int by_parts(void* stream) const {
    const base::Vector all = call.values, own = all[parts[std::size_t(rank)]];
    if (std::ranges::count(parts, own.count(), &base::Range::size) == std::ssize(parts)) {
      if (call.kind == Kind::all_gather)
        return library().all_gather(own.data(), all.data(), own.count(), type_of(all), comm,
                                    stream);
      return library().reduce_scatter(all.data(), own.data(), own.count(), type_of(all), sum, comm,
                                      stream);
    }
    for (int root = 0; const base::Range part : parts)
      if (const int status = with_root(all[part], root++, stream); is_error(status)) return status;
    return success;
  }

  /// NCCL does not say what it sends, so this is the mean over the ranks of a ring.
  std::size_t sent_bytes() const {
    const bool one_way = in_parts() || call.kind == Kind::broadcast || call.kind == Kind::reduce;
    return call.values.bytes() * (one_way ? 1 : 2) * (parts.size() - 1) / parts.size();
  }
};

}  // namespace

/// What all groups of a rank share. Ranks have their numbers in the world here.
class Gpu {
 public:
  struct Message {
    base::Vector values;
    int peer;
  };
  /// The end of a launch; none while it is queued, or if it needed no NCCL.
  using End = std::shared_ptr<std::optional<cuda::Event>>;

  Gpu(Communicator& host, Nccl::Options given)
      : options(std::move(given)), stream(host, options.gpu, options.give_up), rank_(host.rank()) {
    if (host.size() > 1) world_ = comm_of(everyone(host), host);
  }

  /// A group connects in its first collective on the GPU, where its members meet anyway. Groups of
  /// the same ranks share the communicator, whose buffers take much memory.
  Comm comm_of(const std::vector<int>& ranks, Communicator& host) {
    Comm& comm = comms_[ranks];
    if (comm == nullptr) comm = stream.connect(host);
    return comm;
  }

  End send(Message message) {
    if (message.peer != rank_) count(message.values.bytes());
    return queue(sends_, message);
  }
  End receive(Message message) { return queue(receives_, message); }

  /// Starts the queued messages. Those of all groups use the world's communicator.
  void flush() {
    stream.check();
    if (!queued_) return;
    const End end = std::exchange(queued_, nullptr);
    std::vector<Message> sends = std::exchange(sends_, {}), receives = std::exchange(receives_, {});
    const std::vector<base::Vector> from = take_own(sends), to = take_own(receives);
    base::ensure(from.size() == to.size(),
                 "a GPU starts both ends of a message to itself together");
    for (std::size_t i = 0; i < to.size(); ++i) to[i].copy(from[i]);
    if (sends.empty() && receives.empty()) return;
    *end = stream.launch(world_, [&](void* handle) {
      const int status = enqueue(library().send, sends, handle);
      return is_error(status) ? status : enqueue(library().receive, receives, handle);
    });
  }

  /// Scratch memory in float32. None is ever given back, so it at least doubles.
  base::Vector wide(std::size_t elements) {
    if (wide_.count() < elements)
      wide_ = options.allocate(base::Element::float32, std::max(elements, 2 * wide_.count()));
    return wide_[{0, elements}];
  }

  void count(std::size_t bytes) {
    traffic.bytes += bytes;
    ++traffic.messages;
  }

  Nccl::Options options;
  WatchedStream stream;
  Communicator::Traffic traffic;

 private:
  End queue(std::vector<Message>& messages, Message message) {
    stream.check();
    messages.push_back(message);
    if (!queued_) queued_ = std::make_shared<End::element_type>();
    return queued_;
  }

  std::vector<base::Vector> take_own(std::vector<Message>& messages) const {
    std::vector<base::Vector> own;
    for (const Message& message : messages)
      if (message.peer == rank_) own.push_back(message.values);
    std::erase_if(messages, [&](const Message& message) { return message.peer == rank_; });
    return own;
  }

  int enqueue(const auto& function, const std::vector<Message>& messages, void* handle) const {
    for (const auto& [x, peer] : messages)
      if (const int status = function(x.data(), x.count(), type_of(x), peer, world_, handle);
          is_error(status))
        return status;
    return success;
  }

  int rank_;
  std::map<std::vector<int>, Comm> comms_;
  Comm world_ = nullptr;
  std::vector<Message> sends_, receives_;
  End queued_;
  base::Vector wide_;
};

/// libtorch reuses memory in the order of the computing stream, so a temporary tensor may be freed
/// as soon as `wait` has returned.
class GpuTransfer final : public Request::Transfer {
 public:
  GpuTransfer(Gpu& gpu, Gpu::End end) : gpu_(gpu), end_(std::move(end)) {}

  bool done() override {
    gpu_.flush();
    std::optional<cuda::Event>& event = *end_;
    if (event && event->passed()) event.reset();
    gpu_.stream.check();
    return !event;
  }
  void wait() override {
    gpu_.flush();
    if (const auto event = std::exchange(*end_, std::nullopt))
      event->block(cuda::Stream::compute());
  }
  void wait_or(const std::function<bool()>& enough) override { enough() ? gpu_.flush() : wait(); }

 private:
  Gpu& gpu_;
  Gpu::End end_;
};

class GpuGroup final : public Communicator {
 public:
  GpuGroup(Gpu& gpu, Communicator& host) : gpu_(gpu), host_(host), ranks_(everyone(host)) {}
  GpuGroup(Gpu& gpu, std::unique_ptr<Communicator> host, std::vector<int> ranks)
      : gpu_(gpu), owned_(std::move(host)), host_(*owned_), ranks_(std::move(ranks)) {}

  int rank() const override { return host_.rank(); }
  int size() const override { return host_.size(); }
  Nodes nodes() const override { return host_.nodes(); }
  base::Vector allocate(base::Element element, std::size_t count) override {
    return gpu_.options.allocate(element, count);
  }

  Request start(const Collective& call) override {
    gpu_.flush();
    // An empty vector may have another place on each rank.
    if (call.values.empty() && call.kind != Kind::barrier) return {};
    if (!on_gpu(call.values)) return host_.start(call);
    base::ensure(call.codec == nullptr, "NCCL knows no codec");
    const bool adds =
        call.kind == Kind::sum || call.kind == Kind::reduce || call.kind == Kind::reduce_scatter;
    if (adds && base::bytes_of(call.values.element()) == 2 && size() > 1 &&
        call.name != Collective::compressed_values)
      return add_widened(call);
    // NCCL could apply the factor itself, but then it could not add inside NVLink switches.
    if (adds && call.factor != 1) call.values.scale(call.factor);
    return size() == 1 ? Request() : launch(call);
  }

  Request start_send(base::Vector values, int to, int tag) override {
    if (!on_gpu(values)) return flushed().start_send(values, to, tag);
    return request(gpu_.send({values, in_world(to)}));
  }
  Request start_receive(base::Vector values, int from, int tag) override {
    if (!on_gpu(values)) return flushed().start_receive(values, from, tag);
    return request(gpu_.receive({values, in_world(from)}));
  }
  std::optional<Arrived> arrived(int from, int tag) override {
    return flushed().arrived(from, tag);
  }
  Arrived await(int from, int tag) override { return flushed().await(from, tag); }

  std::unique_ptr<Communicator> group(std::span<const int> ranks) override {
    std::vector<int> members(ranks.size());
    std::ranges::transform(ranks, members.begin(), [this](int member) { return in_world(member); });
    return std::make_unique<GpuGroup>(gpu_, host_.group(ranks), std::move(members));
  }

  /// A service keeps no order with its rank, so it has only the host's transfers.
  std::unique_ptr<Service> beside() override { return host_.beside(); }

  Traffic traffic() const override {
    const Traffic host = host_.traffic();
    return {host.bytes + gpu_.traffic.bytes, host.messages + gpu_.traffic.messages};
  }

 private:
  /// The host is about to wait, perhaps for a rank that needs the queued messages first.
  Communicator& flushed() {
    gpu_.flush();
    return host_;
  }

  int in_world(int member) const {
    base::ensure(member >= 0 && member < size(), "a GPU's peer is one certain rank of its group");
    return ranks_[std::size_t(member)];
  }

  Request request(Gpu::End end) {
    return Request(std::make_unique<GpuTransfer>(gpu_, std::move(end)));
  }

  Request launch(const Collective& call) {
    const Translation calls{call, blocks(call, size()), rank(), gpu_.comm_of(ranks_, host_)};
    gpu_.count(calls.sent_bytes());
    return request(std::make_shared<Gpu::End::element_type>(
        gpu_.stream.launch(calls.comm, [&](void* stream) { return calls.enqueue(stream); })));
  }

  /// NCCL would round after each addition. The computing stream waits at once, so that one scratch
  /// vector serves all such sums.
  Request add_widened(Collective call) {
    const base::Vector narrow = std::exchange(call.values, gpu_.wide(call.values.count()));
    call.values.cast(narrow);
    if (call.factor != 1) call.values.scale(call.factor);
    launch(call).wait();
    narrow.cast(call.values);
    return {};
  }

  Gpu& gpu_;
  std::unique_ptr<Communicator> owned_;
  Communicator& host_;
  std::vector<int> ranks_;  ///< in the world
};

}  // namespace parajoule::comm::nccl

namespace parajoule::comm {

struct Nccl::State {
  State(Communicator& host, Options options) : gpu(host, std::move(options)), world(gpu, host) {}

  nccl::Gpu gpu;
  nccl::GpuGroup world;
};

Nccl::Nccl(Communicator& host, Options options)
    : state_(std::make_unique<State>(host, std::move(options))) {}
Nccl::~Nccl() = default;

Communicator& Nccl::world() { return state_->world; }

void Nccl::poll() {
  state_->gpu.flush();
  state_->gpu.stream.poll();
}

void Nccl::finish() {
  state_->gpu.flush();
  state_->gpu.stream.drain();
  state_->world.barrier();
}

void Nccl::abort() noexcept { state_->gpu.stream.abort(); }

std::string Nccl::version() {
  int code = 0;
  nccl::library().version(&code);
  return fmt::format("{}.{}.{}", code / 10000, code / 100 % 100, code % 100);
}

}  // namespace parajoule::comm

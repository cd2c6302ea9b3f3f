#include "parallel/comm/gpu/nccl_stream.h"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "parallel/comm/everyone.h"

namespace parajoule::comm::nccl {
namespace {

using namespace std::chrono_literals;

constexpr int warning_tag = 0, unused_tag = 1;

/// NCCL may notice a dead rank before the host does, which knows its name.
constexpr base::Seconds grace_after_error{2};
/// A rank that has aborted says why once its own grace has passed.
constexpr base::Seconds grace_after_warning{10};

base::Error error_of(int status) {
  std::string text = library().error_string(status);
  if (const char* detail = library().last_error(nullptr); detail != nullptr && *detail != 0)
    text += fmt::format(" ({})", detail);
  std::ranges::replace(text, '\n', ' ');
  const char* remedy = "start the same command again to resume";
  if (status == cuda_error) remedy = "check the GPU and its free memory with nvidia-smi";
  if (status == system_error || status == remote_error)
    remedy = "check the network, NCCL_SOCKET_IFNAME and the size of /dev/shm";
  return {base::Fault::environment,
          fmt::format("NCCL has failed: {}; {}; NCCL_DEBUG=INFO shows more", text, remedy)};
}

/// NCCL 2.26 does so at random, which is why PyTorch gave up that mode in its pull request 154055.
bool hangs_if_nonblocking() {
  int version = 0;
  library().version(&version);
  return version < 22700;
}

int status_of(Comm comm) {
  int status = success;
  const int asked = library().async_error(comm, &status);
  return asked == success ? status : asked;
}

}  // namespace

WatchedStream::WatchedStream(Communicator& host, int gpu, base::Seconds give_up)
    : gpu_(gpu),
      give_up_(give_up),
      warnings_(host.group(everyone(host))),
      service_(warnings_->beside()) {
  if (host.size() == 1) return;
  service_->start([this] { listen(); });
  timer_ = std::thread([this] { watch(); });
}

WatchedStream::~WatchedStream() {
  abort();
  if (timer_.joinable()) timer_.join();
}

Comm WatchedStream::connect(Communicator& group) {
  Id id{};
  if (group.rank() == 0) call([&] { return nccl_.unique_id(&id); });
  group.broadcast(base::Vector(std::span<std::byte>(id.bytes)), 0);
  Comm comm = nullptr;
  Config config{.blocking = hangs_if_nonblocking() ? 1 : 0};
  call([&] {
    const int status = nccl_.init(&comm, group.size(), id, group.rank(), &config);
    if (comm != nullptr) comms_.push_back(comm);
    return status;
  });
  await_call();
  return comm;
}

cuda::Event WatchedStream::launch(Comm comm, const std::function<int(void*)>& calls) {
  cuda::Event(cuda::Stream::compute()).block(stream_);
  call([&] {
    std::swap(*std::ranges::find(comms_, comm), comms_.back());
    if (const int status = nccl_.group_start(); is_error(status)) return status;
    const int status = calls(stream_.handle());
    const int ended = nccl_.group_end();
    return is_error(status) ? status : ended;
  });
  await_call();
  const cuda::Event finished(stream_);
  const std::lock_guard lock(mutex_);
  if (launches_.empty()) moved_at_ = Clock::now();
  return launches_.emplace_back(finished);
}

void WatchedStream::call(const std::function<int()>& function) {
  std::unique_lock lock(calling_);
  const int status = aborted_ ? success : function();
  lock.unlock();
  if (is_error(status)) fail(error_of(status), grace_after_error, Peers::warn);
  check();
}

/// A nonblocking communicator enqueues its kernels from a thread of its own, which is quick unless
/// it has to connect.
void WatchedStream::await_call() {
  const Clock::time_point begin = Clock::now();
  for (int status = success;;) {
    call([&] { return status = status_of(comms_.back()); });
    if (status == success) return;
    const base::Seconds waited = Clock::now() - begin;
    if (waited > give_up_) fail(timeout(), grace_after_error, Peers::warn);
    waited < 1ms ? std::this_thread::yield() : std::this_thread::sleep_for(200us);
  }
}

void WatchedStream::check() {
  std::unique_lock lock(mutex_);
  while (failure_ && Clock::now() < final_at_) changed_.wait_for(lock, 100ms);
  if (failure_) throw base::Error(*failure_);
}

void WatchedStream::poll() {
  try {
    std::unique_lock lock(calling_);
    const auto warning = warnings_->arrived(Communicator::anyone, warning_tag);
    lock.unlock();
    if (warning) take_warning(warning->from);
  } catch (const base::Error& error) {
    take_host_failure(error);
  }
  check();
}

void WatchedStream::drain() {
  cuda::Event(stream_).wait();
  poll();
}

bool WatchedStream::busy() {
  std::unique_lock lock(mutex_);
  if (launches_.empty()) return false;
  const cuda::Event last = launches_.back();
  lock.unlock();
  try {
    return !last.passed();
  } catch (const base::Error&) {
    return true;
  }
}

void WatchedStream::abort() noexcept {
  fail({base::Fault::peer, "communication between the GPUs was aborted"}, {},
       busy() ? Peers::warn : Peers::leave);
}

/// Warnings are never received, so `poll` sees them too. The second wait ends only by a failure.
void WatchedStream::listen() {
  try {
    cuda::use_gpu(gpu_);
    take_warning(service_->group().await(Communicator::anyone, warning_tag).from);
    service_->group().await(Communicator::anyone, unused_tag);
  } catch (const base::Error& error) {
    take_host_failure(error);
  }
}

void WatchedStream::watch() {
  const auto ended = [this] {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, 100ms, [this] { return failure_.has_value(); });
  };
  try {
    cuda::use_gpu(gpu_);
    while (!ended()) inspect();
  } catch (const base::Error& error) {
    fail(error, grace_after_error, Peers::warn);
  }
}

void WatchedStream::inspect() {
  for (const std::lock_guard lock(calling_); Comm comm : comms_)
    if (const int status = status_of(comm); is_error(status)) throw error_of(status);
  while (true) {
    std::unique_lock lock(mutex_);
    if (launches_.empty()) return;
    const cuda::Event first = launches_.front();
    const bool overdue = Clock::now() - moved_at_ > give_up_;
    lock.unlock();
    if (!first.passed()) {
      if (overdue) throw timeout();
      return;
    }
    const std::lock_guard again(mutex_);
    launches_.pop_front();
    moved_at_ = Clock::now();
  }
}

base::Error WatchedStream::timeout() const {
  return {base::Fault::peer,
          fmt::format("NCCL has waited {:g} s for another rank; check the GPUs and the network, or "
                      "raise timeout_seconds",
                      give_up_.count())};
}

void WatchedStream::take_warning(int from) {
  fail({base::Fault::peer, fmt::format("rank {} failed: it has aborted NCCL", from)},
       grace_after_warning, Peers::leave);
}

void WatchedStream::take_host_failure(const base::Error& error) {
  if (const std::lock_guard lock(mutex_); failure_ && Clock::now() < final_at_) {
    failure_.emplace(error);
    final_at_ = {};
  }
  fail(error, {}, Peers::leave);
}

/// The failure is noted first, because an aborted kernel looks like one that has finished.
void WatchedStream::fail(const base::Error& error, base::Seconds grace, Peers peers) {
  if (const std::lock_guard lock(mutex_); !failure_) {
    failure_.emplace(error);
    final_at_ = Clock::now() + std::chrono::duration_cast<Clock::duration>(grace);
  }
  changed_.notify_all();
  const std::lock_guard lock(calling_);
  if (std::exchange(aborted_, true) || comms_.empty()) return;
  if (peers == Peers::warn) warn_peers();
  if (warnings_->nodes().count() > 1) std::this_thread::sleep_for(100ms);  // the news travels
  // An abort waits for its kernels, which may queue behind those of another communicator. In a
  // group, all are told to stop first. Only the last can have a call under way, which is joined.
  nccl_.group_start();
  for (Comm comm : std::exchange(comms_, {})) nccl_.abort(comm);
  nccl_.group_end();
}

/// An aborted kernel stops waiting for its input, so its peers may finish with wrong values.
void WatchedStream::warn_peers() noexcept {
  std::int64_t nothing = 0;
  for (int rank = 0; rank < warnings_->size(); ++rank) {
    try {
      if (rank != warnings_->rank())
        warnings_->send(base::Vector(std::span(&nothing, 1)), rank, warning_tag);
    } catch (const base::Error&) {
      continue;  // the host's own failure tells that rank
    }
  }
}

}  // namespace parajoule::comm::nccl

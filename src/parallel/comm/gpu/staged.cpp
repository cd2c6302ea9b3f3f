#include "parallel/comm/gpu/staged.h"

#include <optional>
#include <utility>

#include "parallel/comm/collectives/sums.h"

namespace parajoule::comm {
namespace {

cuda::Stream& stream_of_thread() {
  thread_local cuda::Stream stream = cuda::Stream::compute();
  return stream;
}

void await_stream() { cuda::Event(stream_of_thread()).wait(); }

bool needs_staging(base::Vector x) { return x.place() == base::Place::device && !x.empty(); }

class StagedTransfer final : public Request::Transfer {
 public:
  struct Copies {
    bool download = false, upload = false;
  };
  using Start = std::function<Request(base::Vector on_host)>;

  StagedTransfer(const Staging& staging, base::Vector values, Copies copies, const Start& start)
      : values_(values), uploads_(copies.upload), pinned_(staging.pinned(values.bytes())) {
    if (copies.download) {
      stream_of_thread().download(pinned_.get(), values.data(), values.bytes());
      await_stream();
    }
    inner_ = start({pinned_.get(), values.count(), values.element()});
  }

  bool done() override {
    if (!inner_.done()) return false;
    if (uploads_ && !std::exchange(uploaded_, true))
      stream_of_thread().upload(values_.data(), pinned_.get(), values_.bytes());
    return true;
  }
  void wait() override {
    inner_.wait();
    if (done() && uploads_) await_stream();  // Another transfer may get the pinned memory next.
  }
  void wait_or(const std::function<bool()>& enough) override {
    inner_.wait_or(enough);
    done();
  }

 private:
  base::Vector values_;
  bool uploads_, uploaded_ = false;
  std::shared_ptr<void> pinned_;
  Request inner_;
};

class StreamLock final : public Lock {
 public:
  explicit StreamLock(std::unique_ptr<Lock> inner) : inner_(std::move(inner)) {}

  /// Without this wait, the lock would be held during a pass that is still queued.
  void lock() override {
    await_stream();
    inner_->lock();
  }
  void unlock() override {
    try {
      await_stream();
    } catch (const base::Error&) {
      // A destructor is calling. A GPU that has failed also fails the next call.
    }
    inner_->unlock();
  }

 private:
  std::unique_ptr<Lock> inner_;
};

class StagedService final : public Service {
 public:
  StagedService(std::unique_ptr<Service> inner, const Staging& staging)
      : staging_{staging.allocate, staging.pinned, staging.run_on},
        group_(staged(inner->group(), staging_)),
        inner_(std::move(inner)) {}

  Communicator& group() override { return *group_; }
  std::unique_ptr<Lock> make_lock() override {
    return std::make_unique<StreamLock>(inner_->make_lock());
  }
  void start(std::function<void()> body) override {
    await_stream();
    inner_->start([this, body = std::move(body)] {
      stream_of_thread() = stream_;
      staging_.run_on(stream_, body);
      await_stream();
    });
  }
  void join() override { inner_->join(); }

 private:
  Staging staging_;
  cuda::Stream stream_ = cuda::Stream::create();
  std::unique_ptr<Communicator> group_;
  std::unique_ptr<Service> inner_;  ///< last, so that its thread ends first
};

class StagedGroup final : public Communicator {
 public:
  StagedGroup(Communicator& inner, Staging staging) : inner_(inner), staging_(std::move(staging)) {}
  StagedGroup(std::unique_ptr<Communicator> owned, Staging staging)
      : owned_(std::move(owned)), inner_(*owned_), staging_(std::move(staging)) {}

  int rank() const override { return inner_.rank(); }
  int size() const override { return inner_.size(); }
  Nodes nodes() const override { return inner_.nodes(); }
  Traffic traffic() const override { return inner_.traffic(); }
  base::Vector allocate(base::Element element, std::size_t count) override {
    return staging_.allocate(element, count);
  }

  Request start(const Collective& call) override {
    if (!staging_.collectives) return inner_.start(call);
    if (call.codec != nullptr && !ring_) ring_.emplace(inner_);
    return transfer(call.values, {.download = true, .upload = true}, [&](base::Vector x) {
      Collective on_host = call;
      on_host.values = x;
      return call.codec != nullptr ? ring_.value().start(on_host) : inner_.start(on_host);
    });
  }
  Request start_send(base::Vector values, int to, int tag) override {
    if (!needs_staging(values)) await_stream();
    return transfer(values, {.download = true},
                    [&](base::Vector x) { return inner_.start_send(x, to, tag); });
  }
  Request start_receive(base::Vector values, int from, int tag) override {
    return transfer(values, {.upload = true},
                    [&](base::Vector x) { return inner_.start_receive(x, from, tag); });
  }
  std::optional<Arrived> arrived(int from, int tag) override { return inner_.arrived(from, tag); }
  Arrived await(int from, int tag) override { return inner_.await(from, tag); }

  std::unique_ptr<Communicator> group(std::span<const int> ranks) override {
    return std::make_unique<StagedGroup>(inner_.group(ranks), staging_);
  }
  std::unique_ptr<Service> beside() override {
    return std::make_unique<StagedService>(inner_.beside(), staging_);
  }

 private:
  Request transfer(base::Vector values, StagedTransfer::Copies copies,
                   const StagedTransfer::Start& begin) const {
    if (!needs_staging(values)) return begin(values);
    return Request(std::make_unique<StagedTransfer>(staging_, values, copies, begin));
  }

  std::unique_ptr<Communicator> owned_;
  Communicator& inner_;
  Staging staging_;
  std::optional<Summing> ring_;  ///< for sums with a codec
};

}  // namespace

std::unique_ptr<Communicator> staged(Communicator& inner, Staging staging) {
  return std::make_unique<StagedGroup>(inner, std::move(staging));
}

}  // namespace parajoule::comm

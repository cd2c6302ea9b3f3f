#include "parallel/virtual_time/service.h"

#include <cstdint>
#include <exception>
#include <utility>

#include "base/error.h"

namespace parajoule::virtual_time {
namespace {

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

}  // namespace

std::unique_ptr<comm::Service> service_fiber(Runner& owner,
                                             std::unique_ptr<comm::Communicator> group) {
  return std::make_unique<ServiceFiber>(owner, std::move(group));
}

}  // namespace parajoule::virtual_time

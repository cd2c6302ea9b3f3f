#include "parallel/comm/service_thread.h"

#include <atomic>
#include <cstdint>
#include <exception>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"

namespace parajoule::comm {
namespace {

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

}  // namespace

std::unique_ptr<Service> service_thread(Switchboard& board, std::unique_ptr<Communicator> group) {
  return std::make_unique<ServiceThread>(board, std::move(group));
}

}  // namespace parajoule::comm

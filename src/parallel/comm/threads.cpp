#include "parallel/comm/threads.h"

#include <atomic>
#include <exception>
#include <mutex>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include <fmt/format.h>
#include <unistd.h>

#include "base/error.h"
#include "parallel/comm/group.h"
#include "parallel/comm/switchboard.h"

namespace parajoule::comm {
namespace {

/// Of addresses, for each rank. Enough for a debugger's model; thread sanitizers walk through all
/// of it.
constexpr std::size_t rank_bytes = std::size_t(4) << 30;

Nodes nodes_of(int ranks, std::optional<int> ranks_per_node) {
  Nodes nodes;
  for (int rank = 0; rank < ranks; ++rank)
    nodes.node.push_back(ranks_per_node ? rank / *ranks_per_node : 0);
  return nodes;
}

/// Each rank has a queue for each other one, all of them in this process.
void check_memory(int ranks) {
  const double memory = double(sysconf(_SC_PHYS_PAGES)) * double(sysconf(_SC_PAGESIZE));
  const double queues = double(ranks) * double(Node::head_bytes(ranks));
  constexpr double gibibyte = 1 << 30;
  if (queues <= memory / 2) return;
  throw base::Error(
      base::Fault::environment,
      fmt::format(
          "{} ranks as threads of one process need {:.0f} GiB for their messages, more than "
          "half of this machine's {:.0f} GiB; use fewer ranks",
          ranks, queues / gibibyte, memory / gibibyte));
}

class World {
 public:
  World(int ranks, const Options& options)
      : options_(options), nodes_(nodes_of(ranks, options.ranks_per_node)) {
    for (int rank = 0; rank < ranks; ++rank) {
      segments_.push_back(Segment::in_process(within_limit(rank_bytes, ranks)));
      Node::furnish(*segments_.back(), ranks);
      ranks_.push_back(rank);
    }
  }

  void run(int rank, const std::function<void(Communicator&)>& body) {
    Switchboard board(seat(rank));
    try {
      Group world(board);
      body(world);
      board.leave();
    } catch (const std::exception& error) {
      fail(board, fmt::format("failed: {}", error.what()));
    } catch (...) {
      fail(board, "failed: it threw something that is not an exception");
    }
  }

  void rethrow() const {
    if (first_) std::rethrow_exception(first_);
  }

 private:
  Seat seat(int rank) const {
    const auto& segment = segments_[std::size_t(rank)];
    return {.rank = rank,
            .nodes = nodes_,
            .node = Node(ranks_, segments_, rank),
            .wire = nullptr,
            .memory = Memory(segment, Node::head_bytes(int(ranks_.size()))),
            .options = options_};
  }

  void fail(Switchboard& board, const std::string& what) {
    // First what is rethrown, then the news: whoever fails because of it comes second.
    {
      const std::lock_guard lock(mutex_);
      if (!first_) first_ = std::current_exception();
    }
    board.fail({board.seat().rank, what});
  }

  const Options& options_;
  Nodes nodes_;
  std::vector<int> ranks_;
  std::vector<std::shared_ptr<Segment>> segments_;
  std::mutex mutex_;
  std::exception_ptr first_;  ///< guarded by mutex_ while threads run
};

}  // namespace

Threads::Threads(int ranks, Options options) : ranks_(ranks), options_(std::move(options)) {
  base::ensure(ranks > 0, "a world has at least one rank");
  check(options_);
}

void Threads::run(const std::function<void(Communicator&)>& body) const {
  check_memory(ranks_);
  World world(ranks_, options_);
  // None begins before all are there: it would wait for those that could not be started.
  enum Start { awaited, all_there, called_off };
  std::atomic<Start> start = awaited;
  const auto tell = [&](Start what) {
    start = what;
    start.notify_all();
  };
  std::vector<std::thread> threads;
  std::string failure;
  try {
    for (int rank = 0; rank < ranks_; ++rank)
      threads.emplace_back([&, rank] {
        start.wait(awaited);
        if (start == all_there) world.run(rank, body);
      });
    tell(all_there);
  } catch (const std::system_error& error) {
    failure = error.code().message();
    tell(called_off);
  }
  for (std::thread& thread : threads) thread.join();
  if (!failure.empty())
    throw base::Error(
        base::Fault::environment,
        fmt::format("cannot start {} threads, one for each rank: {}; use fewer ranks, "
                    "or raise the limits of address space and processes (ulimit -v "
                    "unlimited -u unlimited)",
                    ranks_, failure));
  world.rethrow();
}

}  // namespace parajoule::comm

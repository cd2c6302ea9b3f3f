#include "parallel/capi/shared.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "base/error.h"
#include "parallel/comm/shared_memory/rank_files.h"

namespace parajoule::capi {
namespace {

using comm::ranks_like;
using comm::Segment;
using Segments = std::vector<std::shared_ptr<Segment>>;

constexpr const char* folder = "/dev/shm";
constexpr std::chrono::seconds patience{1};
constexpr base::Seconds for_ever{1e12};

/// False if there is not enough memory for all `members` of the machine.
bool create(comm::RankFiles& files, int rank, int members, std::size_t bytes) {
  std::error_code none;
  const auto space = std::filesystem::space(folder, none);
  if (none || space.available / std::size_t(members) < bytes) return false;
  try {
    files.create(rank, members);
    return true;
  } catch (const base::Error&) {
    return false;  // another transport serves as well
  }
}

Segments in_process(int members) {
  Segments segments;
  for (int member = 0; member < members; ++member) {
    segments.push_back(Segment::in_process(comm::segment_bytes(members)));
    comm::Node::furnish(*segments.back(), members);
  }
  return segments;
}

/// Of the ranks of this machine. All processes call it; empty on all if one has found too little.
Segments in_shared_memory(comm::Communicator& processes, const Shared::Wanted& wanted) {
  const std::vector<int> own = ranks_like(wanted.process, processes.rank());
  const std::vector<int> here = ranks_like(wanted.machine, processes.rank());
  const int members = int(here.size());
  const bool alone = own == here;
  comm::RankFiles files(folder, wanted.name);
  Segments segments = alone ? in_process(members) : Segments(here.size());
  bool found = alone || std::ranges::all_of(own, [&](int rank) {
                 return create(files, rank, members, wanted.bytes);
               });
  if (processes.minimum(found ? 1.0 : 0.0) == 0) return {};
  for (std::size_t member = 0; member < here.size() && !alone; ++member)
    found = found && (segments[member] = files.open(here[member]));
  if (processes.minimum(found ? 1.0 : 0.0) == 0) return {};
  return segments;
}

class Interruptible final : public comm::Request::Transfer {
 public:
  Interruptible(Requests& requests, comm::Request inner)
      : requests_(requests), inner_(std::move(inner)) {}
  bool done() override { return inner_.done(); }
  void wait() override {
    wait_or([] { return false; });
  }
  void wait_or(const std::function<bool()>& enough) override {
    // One wait, however often the program gets control: it counts how long it lasts, and gives up.
    auto next = std::chrono::steady_clock::now() + patience;
    inner_.wait_or([&] {
      if (std::chrono::steady_clock::now() > next) {
        parajoule_request asked{};
        asked.kind = PARAJOULE_PAUSE;
        requests_.ask(asked);
        next = std::chrono::steady_clock::now() + patience;
      }
      return enough();
    });
  }

 private:
  Requests& requests_;
  comm::Request inner_;
};

}  // namespace

std::unique_ptr<Shared> Shared::meet(comm::Communicator& processes, const Wanted& wanted) {
  const Segments segments = in_shared_memory(processes, wanted);
  if (segments.empty()) return nullptr;
  return std::unique_ptr<Shared>(new Shared(processes.rank(), wanted, segments));
}

std::unique_ptr<Shared> Shared::apart(int process, Wanted wanted) {
  wanted.machine = wanted.process;
  const Segments segments = in_process(int(ranks_like(wanted.process, process).size()));
  return std::unique_ptr<Shared>(new Shared(process, wanted, segments));
}

Shared::Shared(int process, const Wanted& wanted, const Segments& segments) {
  const std::vector<int> here = ranks_like(wanted.machine, process);
  for (int rank = 0; rank < int(wanted.process.size()); ++rank)
    if (wanted.process[std::size_t(rank)] == rank && !std::ranges::binary_search(here, rank))
      peers_.push_back(rank);
  relay_ = std::make_unique<Relay>(wanted.process, peers_);
  for (const int rank : ranks_like(wanted.process, process)) {
    const auto member = std::ranges::find(here, rank) - here.begin();
    const int members = int(here.size());
    // A server waits as long as the program takes between two steps.
    const base::Seconds give_up = rank == process ? wanted.give_up : for_ever;
    ranks_.try_emplace(rank, comm::Seat{.rank = rank,
                                        .nodes = {wanted.machine},
                                        .node = comm::Node(here, segments, int(member)),
                                        .wire = peers_.empty() ? nullptr : relay_->wire(rank),
                                        .memory = comm::Memory(segments[std::size_t(member)],
                                                               comm::Node::head_bytes(members)),
                                        .options = {.give_up = give_up}});
  }
  relay_->on_news([this] {
    for (auto& [rank, own] : ranks_) own.board.wake();
  });
}

void Shared::leave_at_once(int rank) {
  comm::Switchboard& board = ranks_.at(rank).board;
  const auto held = board.hold();
  board.seat().node.flush();
  board.seat().node.leave();
}

comm::Request interruptible(Requests& requests, comm::Request transfer) {
  if (transfer.done()) return {};
  return comm::Request(std::make_unique<Interruptible>(requests, std::move(transfer)));
}

}  // namespace parajoule::capi

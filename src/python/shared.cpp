#include "python/shared.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <numeric>
#include <system_error>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"

namespace parajoule::python {
namespace {

using comm::Segment;
using Segments = std::vector<std::shared_ptr<Segment>>;

constexpr const char* folder = "/dev/shm";
constexpr std::chrono::seconds patience{1};

/// The file of a rank, which goes when all have opened it or one could not.
class File {
 public:
  File(std::string name, int rank) : name_(std::move(name)), rank_(rank) {}
  ~File() {
    std::error_code none;
    std::filesystem::remove(of(rank_), none);
  }
  File(const File&) = delete;
  std::filesystem::path of(int rank) const {
    return fmt::format("{}/parajoule-{}-{}", folder, name_, rank);
  }

 private:
  std::string name_;
  int rank_;
};

/// Null if there is not enough memory for all ranks.
std::shared_ptr<Segment> furnished(const File& file, const comm::Communicator& world,
                                   std::size_t bytes) {
  std::error_code none;
  const auto space = std::filesystem::space(folder, none);
  if (none || space.available / std::size_t(world.size()) < bytes) return nullptr;
  try {
    auto own = Segment::create(file.of(world.rank()), comm::segment_bytes(world.size()));
    comm::Node::furnish(*own, world.size());
    return own;
  } catch (const base::Error&) {
    return nullptr;  // another transport serves as well
  }
}

/// Of all ranks; one's own is never opened again, as closing it would release its lock.
Segments opened(const File& file, const comm::Communicator& world,
                const std::shared_ptr<Segment>& own) {
  Segments segments;
  for (int rank = 0; rank < world.size(); ++rank)
    segments.push_back(rank == world.rank() ? own : Segment::open(file.of(rank)));
  return segments;
}

class Interruptible final : public comm::Pending::Transfer {
 public:
  Interruptible(Requests& requests, comm::Pending inner)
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
  comm::Pending inner_;
};

}  // namespace

std::unique_ptr<Shared> Shared::meet(comm::Communicator& world, const std::string& name,
                                     std::size_t bytes, base::Seconds give_up) {
  const File file(name, world.rank());
  const auto own = furnished(file, world, bytes);
  if (world.minimum(own ? 1.0 : 0.0) == 0) return nullptr;
  Segments segments = opened(file, world, own);
  const bool all = std::ranges::find(segments, nullptr) == segments.end();
  if (world.minimum(all ? 1.0 : 0.0) == 0) return nullptr;
  std::vector<int> ranks(segments.size());
  std::iota(ranks.begin(), ranks.end(), 0);
  return std::unique_ptr<Shared>(
      new Shared({.rank = world.rank(),
                  .nodes = {std::vector<int>(ranks.size())},
                  .node = comm::Node(ranks, std::move(segments), world.rank()),
                  .wire = nullptr,
                  .memory = comm::Memory(own, comm::Node::head_bytes(world.size())),
                  .options = {.give_up = give_up}}));
}

void Shared::leave_at_once() {
  const auto held = board_.hold();
  board_.seat().node.flush();
  board_.seat().node.leave();
}

comm::Pending interruptible(Requests& requests, comm::Pending transfer) {
  if (transfer.done()) return {};
  return comm::Pending(std::make_unique<Interruptible>(requests, std::move(transfer)));
}

}  // namespace parajoule::python

#pragma once

// The files in shared memory through which the ranks of a node find each other.

#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <system_error>
#include <vector>

#include "parallel/comm/shared_memory/node.h"
#include "parallel/comm/shared_memory/segment.h"

namespace parajoule::comm {

/// Each rank of a run has one file. The destructor removes those of this process, so keep the
/// object until all ranks have opened them. The segments outlive it.
class RankFiles {
 public:
  /// `run` is the same in all processes of a run, and no other run has it.
  RankFiles(const std::filesystem::path& folder, const std::string& run)
      : prefix_(folder / ("parajoule-" + run + "-")) {}
  RankFiles(const RankFiles&) = delete;
  ~RankFiles() {
    std::error_code ignored;
    for (const auto& [rank, segment] : own_) std::filesystem::remove(file(rank), ignored);
  }

  /// Creates a rank's segment for a node of at most `members`. Throws Error{environment}.
  void create(int rank, int members) {
    std::shared_ptr<Segment>& own = own_[rank];  // first, so that a half-made file is removed too
    own = Segment::create(file(rank), segment_bytes(members));
    Node::furnish(*own, members);
  }

  /// A rank's segment; null if this process does not see its file.
  std::shared_ptr<Segment> open(int rank) const {
    // Our own files are never opened again: closing one would release its lock.
    return own_.contains(rank) ? own_.at(rank) : Segment::open(file(rank));
  }

 private:
  std::string file(int rank) const { return prefix_ + std::to_string(rank); }

  std::string prefix_;
  std::map<int, std::shared_ptr<Segment>> own_;
};

/// The ranks whose entry in `all` equals that of `rank`.
template <class Entry>
std::vector<int> ranks_like(const std::vector<Entry>& all, int rank) {
  std::vector<int> ranks;
  for (std::size_t other = 0; other < all.size(); ++other)
    if (all[other] == all[std::size_t(rank)]) ranks.push_back(int(other));
  return ranks;
}

}  // namespace parajoule::comm

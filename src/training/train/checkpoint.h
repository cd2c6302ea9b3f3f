#pragma once

// The checkpoints of a run: which files make one, which one counts, which ones are kept.

#include <array>
#include <chrono>
#include <cstdint>
#include <exception>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/archive.h"
#include "base/error.h"
#include "base/quantity.h"
#include "parallel/comm/communicator.h"
#include "parallel/layout/shard.h"
#include "training/train/checkpoint_file.h"

namespace parajoule::train {

// A split model in a checkpoint: each rank's file has its shard of some flat vectors, and the
// shared file says where the shards and the parameters lie. docs/inside-formats.md has the
// entries.

/// The contents of some ranks' files, by rank.
using RankFiles = std::map<int, base::Archive>;

struct Partition {
  const layout::Layout& model;
  const layout::Layout& frozen;  ///< those that are sharded; they follow the others in "weights"
  bool channels_last;
  std::vector<layout::Shard> shards;  ///< of "weights", for each rank
};

/// Stores this rank's shard of `vectors`, of which one is called "weights".
void put_shard(const Partition& partition, const base::Archive& vectors, base::Archive& shared,
               base::Archive& own);

bool is_split(const base::Archive& shared);

/// Whether frozen parameters are sharded too.
bool splits_frozen(const base::Archive& shared);

/// Whether the file of `rank` has any element of `wanted`.
bool has_part_of(const base::Archive& shared, int rank, const layout::Shard& wanted);

/// The vectors of the whole model, readable as far as `files` has them. Like the next function, it
/// throws Error{input} if the entries contradict each other.
base::Archive whole_vectors(const base::Archive& shared, const RankFiles& files);

/// The parameters by name, as nn/archived.h stores them.
base::Archive whole_parameters(const base::Archive& shared, const RankFiles& files);

/// What all ranks have alike, and what a rank has of its own. Numbers grow with every step and
/// every evaluation, so that neither is lost.
struct Checkpoint {
  std::int64_t number = 0;
  base::Archive shared;              ///< rank 0's is written; the others may leave it empty
  std::optional<base::Archive> own;  ///< of this rank; none where replicas do not differ
};

/// A checkpoint that a rank could not write. All ranks throw it together, so they can go on
/// together: the checkpoint before is whole. Error{environment} where it happened, Error{peer}
/// elsewhere.
class Unwritten final : public base::Error {
  using base::Error::Error;
};

/// Opens the files of all ranks beside a split model's shared `file`. Throws Error{input} that
/// names one that is missing, damaged or of another checkpoint.
RankFiles open_rank_files(const std::filesystem::path& file, base::Archive shared);

/// Collective. The name of such a file that no rank has whole; empty if there is none.
std::string lost_rank_file(const std::filesystem::path& file, base::Archive shared,
                           comm::Communicator& group);

/// The folder of a run's checkpoints, which hosts may share or not. A checkpoint is rank 0's
/// `<number>.ckpt` and, where ranks differ, one `<number>.rank<r>.ckpt` each; the first is written
/// last and lists length and checksum of the others, so a set is complete or does not count. The
/// newest two are kept.
class Checkpoints {
 public:
  /// Makes the folder if there is none. All ranks call this, `save` and `restore` together.
  Checkpoints(std::filesystem::path folder, comm::Communicator& group);

  enum class Need {
    now,    ///< the last of a run: tried three times
    later,  ///< training goes on without it, and the next one will do
  };
  /// Returns when the checkpoint is on disk and verified. Throws Unwritten on every rank if one of
  /// them could not write and it is needed now. The checkpoint before stays. What was just saved or
  /// restored is not written again.
  void save(Checkpoint checkpoint, Need need = Need::now);

  /// The files of a set are `shared` and `<stem>.rank<r>.ckpt`.
  struct Names {
    std::string shared, stem;
  };
  /// Collective. Writes a set from which no run resumes. If it returns false, the earlier `shared`
  /// is untouched, and `on_unwritten` was called.
  bool save_as(const Names& names, Checkpoint checkpoint);

  /// Writes `<number>.rescue<r>.ckpt` without the other ranks, and returns its path. It writes
  /// nothing if this folder has a checkpoint that is as new. Throws as `write_archive`.
  /// If the last checkpoint is younger than `least_gain`, `restore` prefers that one to this file.
  std::optional<std::filesystem::path> save_alone(Checkpoint checkpoint,
                                                  base::Seconds least_gain = {}) const;

  /// Called with why a checkpoint could not be written: on the rank where it happened, and on the
  /// first.
  void on_unwritten(std::function<void(std::string_view)> told) { on_unwritten_ = std::move(told); }

  /// How long ago the last was saved, or this was made.
  base::Seconds age() const { return std::chrono::steady_clock::now() - saved_; }

  struct Restored {
    Checkpoint checkpoint;
    int ranks_with_own = 0;  ///< how many ranks had a part of their own; only as many get theirs
    /// On rank 0: a line about each newer one that is damaged. It has been renamed to `*.broken`.
    std::vector<std::string> skipped;
    RankFiles files;  ///< this rank's own, and those with a part of the wanted shard
  };

  /// The newest checkpoint that is whole in the folders of all ranks together: a rank that lacks a
  /// file gets it from one that has it. None if they hold no checkpoint at all. Throws if
  /// they hold some and none is whole, as to start anew would lose a run in silence: Error{input}
  /// on rank 0, Error{peer} on the others, as whenever a single rank cannot read its part.
  /// The entries refer to files. `wanted` is what this rank needs of a split model.
  std::optional<Restored> restore(const layout::Shard& wanted = {});

  /// Called in `save` between the parts of the ranks and the file that makes them count.
  void before_commit(std::function<void()> told) { before_commit_ = std::move(told); }

 private:
  /// Two numbers that a rank tells the others after work that may have failed on it alone.
  using Numbers = std::array<std::int64_t, 2>;

  std::vector<Numbers> together(const std::function<Numbers()>& work);
  [[noreturn]] void fail_together(std::exception_ptr own, std::size_t rank,
                                  bool only_unwritten) const;
  /// Whether it is written; if not, all ranks know.
  bool attempt(const Names& names, Checkpoint& checkpoint, Need need);
  void write(const Names& names, Checkpoint& checkpoint);
  void refuse_newer_than(std::int64_t number) const;
  void remove_old(std::int64_t newest);
  Restored read(const std::filesystem::path& file, std::int64_t number,
                const layout::Shard& wanted);
  /// Collective. The newest whole checkpoint that `rescued` gives way to, if there is one. The
  /// rescue files are then removed, so that they do not hide the checkpoints to come.
  std::optional<Restored> preferred_to(const Restored& rescued, const layout::Shard& wanted);
  enum class Wants : bool { no, yes };
  /// Collective. The content of `file` on all ranks that want it, if any rank has it whole.
  base::Archive fetch(const std::filesystem::path& file, const std::optional<Numbers>& listed,
                      Wants wants);

  std::filesystem::path folder_;
  comm::Communicator& group_;
  base::Vector told_;  ///< (ranks, 3) int64: whether the work was done, and its numbers
  std::optional<std::int64_t> last_;
  std::chrono::steady_clock::time_point last_since_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point saved_ = std::chrono::steady_clock::now();
  std::function<void()> before_commit_ = [] {};
  std::function<void(std::string_view)> on_unwritten_ = [](std::string_view) {};
};

}  // namespace parajoule::train

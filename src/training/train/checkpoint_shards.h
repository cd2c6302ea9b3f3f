#pragma once

// A split model in a checkpoint: each rank's file has its shard of some flat vectors, and the
// shared file says where the shards and the parameters lie. docs/checkpoint.md has the entries.

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/archive.h"
#include "parallel/layout/shard.h"

namespace parajoule::train {

/// The contents of some ranks' files, by rank.
using RankFiles = std::map<int, base::Archive>;

struct Partition {
  const layout::Layout& model;
  bool channels_last;
  std::vector<layout::Shard> shards;  ///< of each rank
};

/// Stores this rank's shard of `vectors`, of which one is called "weights".
void put_shard(const Partition& partition, const base::Archive& vectors, base::Archive& shared,
               base::Archive& own);

bool is_split(const base::Archive& shared);

/// Whether the file of `rank` has any element of `wanted`.
bool has_part_of(const base::Archive& shared, int rank, const layout::Shard& wanted);

/// The vectors of the whole model, readable as far as `files` has them. Like the next function, it
/// throws Error{input} if the entries contradict each other.
base::Archive whole_vectors(const base::Archive& shared, const RankFiles& files);

/// The parameters by name, as nn/archived.h stores them.
base::Archive whole_parameters(const base::Archive& shared, const RankFiles& files);

}  // namespace parajoule::train

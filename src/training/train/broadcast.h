#pragma once

// Broadcasts of values whose size only the root knows.

#include <filesystem>
#include <optional>

#include "base/archive.h"
#include "parallel/comm/communicator.h"

namespace parajoule::train {

/// A string or a vector of plain values, of any length.
template <class Sequence>
void broadcast_sequence(comm::Communicator& group, Sequence& values, int root) {
  values.resize(std::size_t(group.all_reduce(group.rank() == root ? double(values.size()) : 0)));
  if (values.empty()) return;
  group.broadcast({values.data(), values.size() * sizeof(values[0]), base::Element::byte}, root);
}

/// The root's `own`, on all ranks.
base::Archive archive_of(int root, comm::Communicator& group, const base::Archive& own);

/// The same without a copy in memory. A rank that names a file keeps what it receives on the disk
/// beside it (`spool`); the others get their `own` back.
base::Archive send_archive(int root, comm::Communicator& group, const base::Archive& own,
                           const std::optional<std::filesystem::path>& beside);

}  // namespace parajoule::train

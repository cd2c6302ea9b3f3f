#include "training/train/broadcast.h"

#include <string>
#include <utility>

#include "training/train/checkpoint_file.h"

namespace parajoule::train {
namespace {

/// Each read of these entries is a broadcast, so all ranks must read alike.
base::Archive broadcasting(int root, comm::Communicator& group, const base::Archive& own) {
  const bool sends = group.rank() == root;
  auto next = own.entries().begin();
  base::Archive archive;
  for (auto left = int(group.all_reduce(sends ? double(own.entries().size()) : 0)); left > 0;
       --left) {
    std::string name = sends ? (next++)->first : "";
    const base::Archive::Entry* const sent = sends ? &own.at(name) : nullptr;
    base::Archive::Entry entry{};
    if (sent != nullptr) entry.shape = sent->shape;
    broadcast_sequence(group, name, root);
    broadcast_sequence(group, entry.shape, root);
    entry.element = base::Element(int(group.all_reduce(sent != nullptr ? int(sent->element) : 0)));
    entry.source = [&group, root, sent](std::size_t offset, std::span<std::byte> to) {
      if (sent != nullptr) sent->read(offset, to);
      group.broadcast(base::Vector(to), root);
    };
    archive.put(name, std::move(entry));
  }
  return archive;
}

}  // namespace

base::Archive archive_of(int root, comm::Communicator& group, const base::Archive& own) {
  return broadcasting(root, group, own).owning();
}

base::Archive send_archive(int root, comm::Communicator& group, const base::Archive& own,
                           const std::optional<std::filesystem::path>& beside) {
  const base::Archive sent = broadcasting(root, group, own);
  if (beside) return spool(sent, *beside);
  for (const auto& [name, entry] : sent.entries()) entry.for_each_chunk([](auto) {});
  return own;
}

}  // namespace parajoule::train

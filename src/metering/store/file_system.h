#pragma once

// On what a record is kept: write-ahead logging needs memory that all readers share, which file
// systems over a network do not give.

#include <chrono>
#include <filesystem>
#include <optional>
#include <span>
#include <string>

#include "base/descriptor.h"

namespace parajoule::store {

struct FileSystem {
  std::string name;    ///< `ext4`, `nfs`, `lustre` ...
  bool shared_memory;  ///< all who open a file are on this machine and see one memory
  bool locks;          ///< a lock on a file keeps others out
};

/// The name that belongs to `f_type` of statfs(2), and whether it is known to be a local one. What
/// is not known counts as one without shared memory. Locks are taken to work.
FileSystem file_system_of_type(long f_type);

/// That of `folder`, by statfs(2) and by trying a lock on a file there.
/// Throws Error{environment} that names the folder.
FileSystem file_system(const std::filesystem::path& folder);

/// Returns when a record or its write-ahead log was last written; none if it is not there.
std::optional<std::filesystem::file_time_type> last_written(const std::filesystem::path& record);

/// A running record is written twice a second. After this time without a write, it is silent.
inline constexpr std::chrono::seconds longest_write_pause{10};

/// Sets the time of a record whose writer is known to be dead back, so that all readers find it
/// silent beside the record `other`. A further write would undo that.
void mark_silent(const std::filesystem::path& record, const std::filesystem::path& other);

/// Waits until files, or the names in folders, are on disk: all of them together, for one by one
/// each would wait for a turn of the disk. Throws std::filesystem::filesystem_error.
void synchronise(std::span<const std::filesystem::path> paths);

/// Moves a file, also to another file system: it stands under `to` whole or not at all, and on
/// disk. Throws Error{environment} that names both; the file then still lies at `from`.
void move_file(const std::filesystem::path& from, const std::filesystem::path& to);

/// The folder, open and locked; none if another process has its lock, or if locks do not work.
base::Descriptor lock_folder(const std::filesystem::path& folder);

/// Removes the folders that killed processes have left in `place`, as far as this user may.
void remove_unlocked_folders(const std::filesystem::path& place, std::string_view prefix);

}  // namespace parajoule::store

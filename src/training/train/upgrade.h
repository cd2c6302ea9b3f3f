#pragma once

// The one place that knows the checkpoints of earlier releases. Version 1 is that of the releases
// up to 0.5.0, and lacks the entry `version`. The bytes around the entries have not changed.

#include <cstdint>
#include <filesystem>

#include "base/archive.h"
#include "training/train/checkpoint.h"

namespace parajoule::train {

/// Marks the shared part of a checkpoint, or the best weights, as being of today's version.
void put_version(base::Archive& shared);

/// These give the entries of today's version. They throw Error{input} for a later one.
void upgrade(base::Archive& shared, const std::filesystem::path& file);
void upgrade(Checkpoint& checkpoint, const std::filesystem::path& file);

}  // namespace parajoule::train

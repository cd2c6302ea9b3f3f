#pragma once

#include <filesystem>

#include "base/descriptor.h"
#include "runs/launch/run_folder.h"
#include "runs/launch/signals.h"

namespace parajoule::launch {

/// Says for as long as it lives that a study is being swept.
class SweepLock {
 public:
  /// Throws Error{usage} if another sweep of the study is under way. Of one that was killed the
  /// last run may still be ending: waits for that, a minute at most.
  SweepLock(const std::filesystem::path& study_folder, Signals& signals);

 private:
  base::Descriptor file_;  ///< ours alone
  RunLock runs_;           ///< whatever we start has it too
};

}  // namespace parajoule::launch

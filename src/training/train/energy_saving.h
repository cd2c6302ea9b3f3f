#pragma once

// `train --save-energy`: the ranks tell their node's saver of their steps, as programs do under
// `measure`.

#include <cstdint>
#include <string>
#include <utility>

#include "base/descriptor.h"
#include "metering/lines/region_files.h"
#include "metering/saver/saver.h"
#include "parallel/comm/communicator.h"
#include "training/train/place.h"

namespace parajoule::train {

class EnergySaving {
 public:
  /// What the saver has to know of a rank's work.
  struct Work {
    std::string gpu;  ///< its UUID
    std::int64_t period = 1;
    bool pipeline = false;
  };

  /// Collective. The job needs no GPUs and no folder for steps, and a name only on rank 0. All
  /// ranks throw Error{environment} if any node may not set its limits.
  void start(comm::Communicator& group, const Place& place, const Work& work,
             std::pair<saver::Saver::Job, saver::Saver::Meter> saver);

  /// `end` is a moment of CLOCK_MONOTONIC. Returns false once if there is no room for the step. The
  /// rank is silent from then on, so the saver lifts the limits as in a pause.
  bool step(base::Seconds end, base::Seconds waited);

  saver::Saver& saver() { return saver_; }

 private:
  lines::RegionFiles folder_;
  base::Descriptor file_;
  saver::Saver saver_;
};

}  // namespace parajoule::train

#pragma once

#include "parallel/comm/communicator.h"
#include "parallel/methods/method.h"
#include "parallel/methods/synchronous/overlap.h"

namespace parajoule::methods {

class Synchronous final : public Method {
 public:
  /// `settings` has `overlap_options`.
  Synchronous(comm::Communicator& group, const base::Settings& settings)
      : gradients_(group, settings) {}

  void step(Worker& worker) override;
  void save(base::Archive& archive) override { gradients_.save(archive); }
  void load(const base::Archive& archive) override { gradients_.load(archive); }

 private:
  OverlappedSum gradients_;
};

}  // namespace parajoule::methods

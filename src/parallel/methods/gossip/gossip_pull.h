#pragma once

#include <cstdint>

#include "parallel/methods/gossip/answering.h"
#include "parallel/methods/transfers.h"

namespace parajoule::methods {

/// All ranks pull in the same step.
class GossipPullInRounds final : public Fenced {
 public:
  GossipPullInRounds(comm::Communicator& group, std::int64_t period)
      : Fenced(group), period_(period) {}

  void step(Worker& worker) override;
  void save(base::Archive& archive) override { archive.put("steps", steps_); }
  void load(const base::Archive& archive) override { steps_ = archive.whole("steps"); }

 private:
  void begin_round(Worker& worker, std::int64_t round);

  std::int64_t period_;
  std::int64_t steps_ = 0;
  base::Vector theirs_;
  Transfers transfers_;
};

/// Each rank pulls at its own pace.
class FreeGossipPull final : public Answering {
 public:
  FreeGossipPull(comm::Communicator& group, std::int64_t period)
      : Answering(group), period_(period) {}
  ~FreeGossipPull() override { abandon_service(); }

  void step(Worker& worker) override;

 private:
  void prepare(Worker& worker) override;
  void answer(comm::Communicator& group) override;

  std::int64_t period_;
  base::Vector theirs_;
  base::Vector sent_;  ///< of the service
  Transfers transfers_;
};

}  // namespace parajoule::methods

#pragma once

#include <cstdint>
#include <vector>

#include "parallel/methods/gossip/answering.h"
#include "parallel/methods/transfers.h"

namespace parajoule::methods {

struct GossipPushOptions {
  std::int64_t period = 1;  ///< tau
  bool weighted = true;
};

/// All ranks push in the same step.
class GossipPushInRounds final : public Fenced {
 public:
  GossipPushInRounds(comm::Communicator& group, GossipPushOptions options)
      : Fenced(group), options_(options), masses_(std::size_t(group.size()), 1.0) {}

  void step(Worker& worker) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  /// A rank that pushes to this one, and how much its weights count.
  struct Arrival {
    int from;
    double mass;
  };
  struct Round {
    double kept = 1;  ///< how much this rank's own weights count
    std::vector<Arrival> arrivals = {};
  };
  Round begin_round(Worker& worker, std::int64_t round);
  double weight() const override { return masses_[std::size_t(group_.rank())]; }

  GossipPushOptions options_;
  std::int64_t steps_ = 0;
  std::vector<double> masses_;        ///< a of all ranks
  std::vector<base::Vector> theirs_;  ///< as many as ever arrived in one round
  Transfers transfers_;
};

/// Each rank pushes at its own pace.
class FreeGossipPush final : public Answering {
 public:
  FreeGossipPush(comm::Communicator& group, GossipPushOptions options)
      : Answering(group), options_(options) {}
  ~FreeGossipPush() override { abandon_service(); }

  void step(Worker& worker) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  static constexpr int mass_tag = first_free_tag;

  void push(int peer);
  void prepare(Worker& worker) override;
  void answer(comm::Communicator& group) override;
  double weight() const override { return mass_; }

  GossipPushOptions options_;
  double mass_ = 1;  ///< a; under the lock
  double sent_mass_ = 0;
  base::Vector sent_;
  base::Vector theirs_;  ///< of the service
  Transfers transfers_;
};

}  // namespace parajoule::methods

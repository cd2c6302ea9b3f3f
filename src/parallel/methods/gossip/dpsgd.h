#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "parallel/layout/topology.h"
#include "parallel/methods/gossip/fenced.h"
#include "parallel/methods/transfers.h"

namespace parajoule::methods {

class Dpsgd final : public Fenced {
 public:
  /// `mixing`: this rank's row of W; none: a ring that is shuffled in every step.
  Dpsgd(comm::Communicator& group, std::optional<layout::Mixing> mixing)
      : Fenced(group), mixing_(std::move(mixing)) {}

  void step(Worker& worker) override;
  void save(base::Archive& archive) override { archive.put("steps", steps_); }
  void load(const base::Archive& archive) override { steps_ = archive.whole("steps"); }

 private:
  layout::Mixing row(std::uint64_t seed) const;
  void mix(base::Vector weights, const layout::Mixing& row) const;

  std::optional<layout::Mixing> mixing_;
  std::int64_t steps_ = 0;
  std::vector<base::Vector> theirs_;  ///< of each neighbour
  Transfers transfers_;
};

}  // namespace parajoule::methods

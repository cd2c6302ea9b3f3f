#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "parallel/layout/directed.h"
#include "parallel/methods/gossip/fenced.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/transfers.h"

namespace parajoule::methods {

class Sgp final : public Fenced {
 public:
  struct Options {
    /// Of this rank, in every step; none: the one-peer exponential graph.
    std::optional<layout::Edges> edges = {};
    std::int64_t late = 0;  ///< tau
  };
  Sgp(comm::Communicator& group, Options options);

  void step(Worker& worker) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  layout::Edges edges(std::int64_t step) const;
  void prepare(Worker& worker);
  /// Room for x and, behind it, w: number `i` of those that `step` sends or receives.
  base::Vector room(base::Vector all, std::int64_t step, std::size_t i) const;
  void push(base::Vector x);
  void take(base::Vector x, std::int64_t step);
  void wait() override;
  double weight() const override { return w_; }

  Options options_;
  std::int64_t steps_ = 0;
  double w_ = 1;
  std::size_t length_ = 0;  ///< of a message
  base::Vector sent_;
  OwnVector received_;
  std::vector<Transfers> under_way_;  ///< of the last late + 1 steps
};

}  // namespace parajoule::methods

#pragma once

#include <cstdint>
#include <optional>

#include "parallel/methods/gossip/fenced.h"
#include "parallel/methods/own_vector.h"

namespace parajoule::methods {

class Noloco final : public Fenced {
 public:
  struct Options {
    std::int64_t period = 50;     ///< H
    double outer_rate = 0.7;      ///< gamma
    double outer_momentum = 0.5;  ///< mu
  };
  Noloco(comm::Communicator& group, Options options) : Fenced(group), options_(options) {}

  /// Throws Error{usage} for options with which so many ranks drift apart.
  static void check(Options options, int ranks);
  /// Of `rank` in exchange number `exchange`, from 0; none for the last of an odd number.
  static std::optional<int> partner(std::uint64_t seed, std::int64_t exchange, int rank, int ranks);

  void step(Worker& worker) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  void prepare(Worker& worker);
  void outer_step(base::Vector weights, std::optional<int> partner);

  Options options_;
  std::int64_t steps_ = 0;
  OwnVector outer_;     ///< phi
  OwnVector velocity_;  ///< v
  base::Vector theirs_;
};

}  // namespace parajoule::methods

#pragma once

#include <cstdint>
#include <vector>

#include "parallel/comm/communicator.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/server/served.h"

namespace parajoule::methods {

class Asp final : public Served {
 public:
  enum class Staleness : std::uint8_t { none, scaled, compensated };
  struct Options {
    std::int64_t servers = 1;
    Speeds speeds = {};
    Staleness staleness = Staleness::none;  ///< what is done about it
    double compensation = 0.04;             ///< lambda
  };
  Asp(comm::Communicator& world, Options options);

  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  void pushed(Worker& worker, const Push& push) override;
  void compensate(Worker& worker, base::Vector then);

  Options options_;
  std::int64_t updates_ = 0;
  /// Of each rank that trains: the updates in the weights that it was sent last, and these weights
  /// where they are needed.
  std::vector<std::int64_t> sent_;
  std::vector<OwnVector> copies_;
  base::Vector change_;  ///< room to compute in
};

}  // namespace parajoule::methods

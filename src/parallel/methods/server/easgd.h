#pragma once

#include <cstdint>

#include "parallel/methods/server/served.h"

namespace parajoule::methods {

class Easgd final : public Served {
 public:
  struct Options {
    std::int64_t servers = 1;
    Speeds speeds = {};
    std::int64_t period = 10;  ///< tau
    double pull = 0;           ///< beta; 0: 0.9 / P
  };
  Easgd(comm::Communicator& world, Options options);

  void step(Worker& worker) override;
  void save(base::Archive& archive) override { archive.put("steps", steps_); }
  void load(const base::Archive& archive) override { steps_ = archive.whole("steps"); }

 private:
  void pushed(Worker& worker, const Push& push) override;

  std::int64_t period_;
  double pull_;
  std::int64_t steps_ = 0;
  base::Vector difference_;
};

}  // namespace parajoule::methods

#pragma once

#include <cstdint>

#include "parallel/comm/communicator.h"
#include "parallel/methods/replicated.h"

namespace parajoule::methods {

class LocalSgd final : public Replicated {
 public:
  struct Options {
    std::int64_t period = 8;
  };
  LocalSgd(comm::Communicator& group, Options options)
      : Replicated(group), period_(options.period) {}

  void step(Worker& worker) override;
  void save(base::Archive& archive) override { archive.put("steps", steps_); }
  void load(const base::Archive& archive) override { steps_ = archive.whole("steps"); }
  bool apart() const override { return steps_ % period_ != 0; }

 private:
  std::int64_t period_;
  std::int64_t steps_ = 0;
};

}  // namespace parajoule::methods

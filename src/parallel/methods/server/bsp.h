#pragma once

#include <map>

#include "parallel/methods/server/served.h"

namespace parajoule::methods {

class Bsp final : public Served {
 public:
  using Served::Served;
  bool apart() const override { return false; }

 private:
  void pushed(Worker& worker, const Push& push) override;
  void left(Worker& worker) override;

  std::map<int, Push> round_;  ///< by their ranks
  int added_ = 0;              ///< of the ranks in their order
  base::Vector sum_;
};

}  // namespace parajoule::methods

#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "parallel/methods/server/served.h"

namespace parajoule::methods {

class Ssp : public Served {
 public:
  struct Options {
    std::int64_t servers = 1;
    std::int64_t bound = 3;  ///< s
  };
  Ssp(comm::Communicator& world, Options options)
      : Served(world, options.servers), bound_(options.bound) {}

 protected:
  /// The rank with the fewest pushes, the first of equals, and how many it has.
  std::pair<int, std::int64_t> slowest() const;
  /// t_p - min_i t_i
  std::int64_t ahead(int rank) const { return pushes().at(rank) - slowest().second; }
  /// Whether a rank that has just pushed need not wait, however far ahead it is.
  virtual bool granted(Worker&, int /*rank*/) { return false; }

 private:
  void pushed(Worker& worker, const Push& push) final;
  void left(Worker& worker) final { let_go(worker); }
  void let_go(Worker& worker);

  std::int64_t bound_;
  std::vector<int> waiting_;  ///< in the order of their pushes
};

}  // namespace parajoule::methods

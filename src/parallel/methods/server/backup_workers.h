#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "parallel/methods/server/served.h"

namespace parajoule::methods {

class BackupWorkers final : public Served {
 public:
  struct Options {
    std::int64_t backups = 1;  ///< b
  };
  BackupWorkers(comm::Communicator& world, Options options);

  /// The last rank serves. Throws Error{usage} unless more ranks train than are not waited for.
  static Role part(int rank, int ranks, Options options);

  void step(Worker& worker) override;

 private:
  void pushed(Worker& worker, const Push& push) override;
  bool enough() const;
  void apply(Worker& worker);
  void let_go(Worker& worker, int rank);

  int wanted_;  ///< N
  // On a rank that trains:
  std::int64_t taken_ = 0;  ///< steps
  std::int64_t over_ = 0;   ///< steps that the server has applied, as it said last
  // On the server:
  std::int64_t applied_ = 0;
  std::vector<std::int64_t> told_;  ///< what it said to each rank
  std::map<int, Push> round_;       ///< of the step under way, by their ranks
  base::Vector sum_;
};

}  // namespace parajoule::methods

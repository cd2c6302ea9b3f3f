#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "parallel/methods/gossip/answering.h"
#include "parallel/methods/gossip/prague_groups.h"

namespace parajoule::methods {

class StaticPrague final : public Fenced {
 public:
  StaticPrague(comm::Communicator& group, const GroupOptions& options);

  void step(Worker& worker) override;
  void save(base::Archive& archive) override { archive.put("steps", steps_); }
  void load(const base::Archive& archive) override { steps_ = archive.whole("steps"); }

 private:
  std::vector<Members> table_;
  std::vector<std::unique_ptr<comm::Communicator>> groups_;  ///< of each row, once it was needed
  std::int64_t steps_ = 0;
};

class DynamicPrague final : public Answering {
 public:
  DynamicPrague(comm::Communicator& group, GroupOptions options);
  ~DynamicPrague() override;

  void step(Worker& worker) override;

 private:
  /// `request` goes to the generator, and `reply` from it to a service, which tells its rank.
  static constexpr int averaged = first_free_tag;

  void entering(Worker& worker) override;
  void generate(comm::Communicator& group, GroupGenerator generator) const;
  void answer(comm::Communicator& group) override;
  void dismiss() override;
  void left() override;

  GroupOptions options_;
  std::unique_ptr<comm::Lock> pass_;  ///< held while this rank computes
  std::int64_t asked_ = 0;            ///< since it entered
  // Of the service:
  std::int64_t done_ = 0;
  base::Vector tally_of_groups_;
  std::map<Members, std::unique_ptr<comm::Communicator>> groups_;
  std::unique_ptr<comm::Service> generator_;  ///< on rank 0
};

}  // namespace parajoule::methods

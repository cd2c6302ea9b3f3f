#pragma once

// The communicator of every world in which ranks really run: threads, MPI, one rank alone.

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "parallel/comm/collectives/topology.h"
#include "parallel/comm/communicator.h"
#include "parallel/comm/switchboard.h"

namespace parajoule::comm {

class Group final : public Communicator {
 public:
  /// All ranks of the world. The switchboard outlives it.
  explicit Group(Switchboard& board);
  ~Group() override;

  int rank() const override { return own_; }
  int size() const override { return topology_->size(); }
  Nodes nodes() const override { return topology_->nodes(); }
  base::Vector allocate(base::Element element, std::size_t count) override;
  Request start(const Collective& call) override;
  Request start_send(base::Vector values, int to, int tag) override;
  Request start_receive(base::Vector values, int from, int tag) override;
  std::optional<Arrived> arrived(int from, int tag) override;
  Arrived await(int from, int tag) override;
  std::unique_ptr<Communicator> group(std::span<const int> ranks) override;
  std::unique_ptr<Service> beside() override;
  Traffic traffic() const override;

 private:
  class Arrival;
  struct OfService {};

  Group(Switchboard& board, std::vector<int> ranks, std::uint64_t family);
  Group(const Group& other, OfService);
  std::vector<int> senders(int from) const;
  void check_member(int member, std::string_view what) const;
  std::optional<Arrived> look(const Messages::Key& key, std::span<const int> from) const;

  Switchboard& board_;
  std::shared_ptr<const Topology> topology_;
  int own_;
  std::uint64_t context_;
  /// Services make groups in an order of their own: theirs are counted apart. 0: of the rank.
  std::uint64_t family_;
  bool of_service_ = false;
  std::uint64_t collectives_ = 0;
  std::vector<std::uint64_t> allocated_;
};

}  // namespace parajoule::comm

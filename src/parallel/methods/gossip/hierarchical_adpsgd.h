#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "parallel/methods/gossip/adpsgd.h"

namespace parajoule::methods {

class HierarchicalAdpsgd final : public Adpsgd {
 public:
  /// `topology` is a graph of the nodes.
  HierarchicalAdpsgd(comm::Communicator& group, std::string_view topology)
      : HierarchicalAdpsgd(group, topology, group.nodes()) {}
  ~HierarchicalAdpsgd() override { abandon_service(); }

  void step(Worker& worker) override;

 private:
  HierarchicalAdpsgd(comm::Communicator& group, std::string_view topology,
                     const comm::Nodes& nodes);

  int rank_of(int node) const override { return leaders_[std::size_t(node)]; }
  void left() override { node_->broadcast(*x_, 0); }
  double weight() const override { return 1.0 / node_->size(); }

  std::unique_ptr<comm::Communicator> node_;
  std::vector<int> leaders_;  ///< the first rank of each node; known on leaders only
};

}  // namespace parajoule::methods

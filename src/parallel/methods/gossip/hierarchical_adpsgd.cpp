// Hierarchical AD-PSGD: W. Zhang et al., "A Highly Efficient Distributed Deep Learning System for
// Automatic Speech Recognition", Interspeech 2019, arXiv:1907.05701. The ranks of a node train
// synchronously and act as one learner; the learners are the ranks of `adpsgd`.
//
//   g <- sum_r (n_r / n) g_r(snapshot of x)     over the ranks r of the node
//   with a random neighbouring node, atomically:  x, x' <- (x + x') / 2
//   x <- x - lr g
//
// n_r are the samples of rank r in the step, n those of its node. The first rank of a node has x,
// averages, and broadcasts the next snapshot. What is evaluated is the mean over the nodes. A node
// is fenced as a whole.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "parallel/methods/gossip/pair_average.h"
#include "parallel/methods/options.h"

namespace parajoule::methods::hierarchical_adpsgd {
namespace {

/// The first rank of each node averages with those of other nodes; the topology is a graph of
/// nodes.
PairAverage between_nodes(SharedReplica& replica, const Settings& settings) {
  const comm::Nodes nodes = replica.group.nodes();
  const int own = nodes.node[std::size_t(replica.group.rank())];
  if (std::ranges::find(nodes.node, own) - nodes.node.begin() != replica.group.rank())
    return {replica, {}};
  std::vector<int> leaders;
  for (int rank = 0; rank < int(nodes.node.size()); ++rank)
    if (nodes.node[std::size_t(rank)] == int(leaders.size())) leaders.push_back(rank);
  return {replica, partners_of(settings.word("topology"), own, nodes.count()), std::move(leaders)};
}

std::unique_ptr<comm::Communicator> within_node(comm::Communicator& group) {
  const comm::Nodes nodes = group.nodes();
  std::vector<int> here;
  for (int rank = 0; rank < int(nodes.node.size()); ++rank)
    if (nodes.node[std::size_t(rank)] == nodes.node[std::size_t(group.rank())])
      here.push_back(rank);
  return group.group(here);
}

class HierarchicalAdpsgd final : public Answering::Rule {
 public:
  HierarchicalAdpsgd(SharedReplica& replica, const Settings& settings)
      : replica_(replica),
        pair_(between_nodes(replica, settings)),
        node_(within_node(replica.group)) {}

  void step(Worker& worker) override {
    pair_.begin(worker.progress());
    worker.compute_gradients();
    const auto own = double(worker.progress().samples);
    const double samples = node_->all_reduce(own);
    if (samples > 0) node_->all_reduce(worker.gradients(), own / samples);
    pair_.end();
    // The other ranks update too, so that their optimizers stay in step with the first one's.
    if (samples > 0) replica_.update(worker);
    replica_.take_snapshot(worker);
    node_->broadcast(worker.weights(), 0);
    if (node_->rank() > 0) replica_.x->copy(worker.weights());
  }

 private:
  void prepare(Worker& worker) override { pair_.prepare(worker); }
  void answer(comm::Communicator& group) override { pair_.answer(group); }
  void left() override { node_->broadcast(*replica_.x, 0); }
  double weight() const override { return 1.0 / node_->size(); }

  SharedReplica& replica_;
  PairAverage pair_;
  std::unique_ptr<comm::Communicator> node_;
};

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  if (rank == 0)
    for (int node = 0, count = nodes.count(); node < count; ++node)
      partners_of(settings.word("topology"), node, count);
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings&) {
  return {.pace = Pace::loose,
          .drift = usual_drift,
          .services = true,
          .fences = true,
          .elastic = true,
          .spares = 2};
}

}  // namespace

Entry entry() {
  return {.name = "hierarchical_adpsgd",
          .summary = "synchronous within each node, and adpsgd between the nodes",
          .paper = "arXiv:1907.05701",
          .options = {word("topology", "ring",
                           "which nodes are neighbours: ring, exponential, shuffled_ring, "
                           "complete, or a file with the mixing matrix (W)")},
          .role = role,
          .traits = traits,
          .make = answering<HierarchicalAdpsgd>};
}

}  // namespace parajoule::methods::hierarchical_adpsgd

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
#include "parallel/methods/gossip/hierarchical_adpsgd.h"

#include <algorithm>

namespace parajoule::methods {
namespace {

bool leads(int rank, const comm::Nodes& nodes) {
  return std::ranges::find(nodes.node, nodes.node[std::size_t(rank)]) - nodes.node.begin() == rank;
}

}  // namespace

HierarchicalAdpsgd::HierarchicalAdpsgd(comm::Communicator& group, std::string_view topology,
                                       const comm::Nodes& nodes)
    : Adpsgd(group,
             leads(group.rank(), nodes)
                 ? partners_of(topology, nodes.node[std::size_t(group.rank())], nodes.count())
                 : Partners()) {
  const bool leader = leads(group.rank(), nodes);
  const int own = nodes.node[std::size_t(group.rank())];
  std::vector<int> here;
  for (int rank = 0; rank < int(nodes.node.size()); ++rank) {
    const int node = nodes.node[std::size_t(rank)];
    if (node == own) here.push_back(rank);
    if (leader && node == int(leaders_.size())) leaders_.push_back(rank);
  }
  node_ = group.group(here);
}

void HierarchicalAdpsgd::step(Worker& worker) {
  enter(worker);
  begin_average(worker.progress());
  worker.compute_gradients();
  const auto own = double(worker.progress().samples);
  const double samples = node_->all_reduce(own);
  if (samples > 0) node_->all_reduce(worker.gradients(), own / samples);
  end_average();
  // The other ranks update too, so that their optimizers stay in step with the first one's.
  if (samples > 0) update(worker);
  take_snapshot(worker);
  node_->broadcast(worker.weights(), 0);
  if (node_->rank() > 0) x_->copy(worker.weights());
}

}  // namespace parajoule::methods

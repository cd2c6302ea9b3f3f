// Prague: Q. Luo, J. He, Y. Zhuo, X. Qian, "Prague: High-Performance Heterogeneity-Aware
// Asynchronous Decentralized Training", ASPLOS 2020, doi:10.1145/3373376.3378499. In each step:
//
//   x_i <- x_i - lr g_i(x_i)
//   with the group G that rank i is given (partial all-reduce):  x_j <- mean over G, for all j in G
//
// Static groups come from a table that all ranks know. Dynamic ones come from a generator beside
// rank 0 (prague_groups.h), which leaves slow ranks out of the groups of quick ones. In the paper a
// rank joins a group when it next asks for one. Here its service joins as soon as the pass under
// way has ended, so a rank that has finished, or waits for something else, holds up no group.
// Momentum is each rank's own.
#include "parallel/methods/gossip/prague.h"

#include <deque>
#include <optional>
#include <span>

namespace parajoule::methods {
namespace {

comm::Nodes nodes_for(const GroupOptions& options, const comm::Communicator& group) {
  return options.inter_intra ? group.nodes() : comm::Nodes();
}

/// Tells the members of groups who they are. It does not wait for them: they may be in earlier
/// ones.
class Announcements {
 public:
  void send(comm::Communicator& group, const Members& members, int tag) {
    while (!sent_.empty() && sent_.front().transfer.done()) sent_.pop_front();
    for (const int member : members) {
      Sent& one = sent_.emplace_back(Sent{.members = {members.begin(), members.end()}});
      one.transfer = group.start_send(base::Vector(std::span(one.members)), member, tag);
    }
  }
  void wait() {
    for (Sent& one : sent_) one.transfer.wait();
  }

 private:
  struct Sent {
    std::vector<std::int64_t> members;
    comm::Request transfer = {};
  };
  std::deque<Sent> sent_;
};

}  // namespace

StaticPrague::StaticPrague(comm::Communicator& group, const GroupOptions& options)
    : Fenced(group),
      table_(group_table(options, group.rank(), group.size(), nodes_for(options, group))),
      groups_(table_.size()) {}

void StaticPrague::step(Worker& worker) {
  worker.compute_gradients();
  if (worker.progress().samples > 0) worker.update();
  const std::size_t row = std::size_t(steps_++) % table_.size();
  // Also of one rank: over torch.distributed all ranks make their groups together.
  if (!groups_[row]) groups_[row] = group_.group(table_[row]);
  if (groups_[row]->size() > 1) average_finite(*groups_[row], tally(), worker.weights());
}

DynamicPrague::DynamicPrague(comm::Communicator& group, GroupOptions options)
    : Answering(group),
      options_(std::move(options)),
      pass_(service_->make_lock()),
      tally_of_groups_(group.allocate(base::Element::float64, 1)),
      generator_(group.rank() == 0 ? group.beside() : nullptr) {}

DynamicPrague::~DynamicPrague() { abandon_service(); }

void DynamicPrague::step(Worker& worker) {
  enter(worker);
  {
    const comm::Hold computing(*pass_);
    worker.compute_gradients();
    if (worker.progress().samples > 0) update(worker);
  }
  group_.send(nothing(), 0, request);
  ++asked_;
  group_.receive(nothing(), group_.rank(), averaged);
  take_snapshot(worker);
}

void DynamicPrague::answer(comm::Communicator& group) {
  while (const std::size_t bytes = group.await(0, reply).bytes) {
    std::vector<std::int64_t> told(bytes / sizeof(std::int64_t));
    group.receive(base::Vector(std::span(told)), 0, reply);
    pass_->lock();  // not in the middle of a step
    pass_->unlock();
    if (told.size() > 1) {
      const Members ranks(told.begin(), told.end());
      auto& members = groups_[ranks];
      if (!members) members = group.group(ranks);
      members->barrier();  // x is not locked while others still compute
      const comm::Hold hold(*lock_);
      average_finite(*members, tally_of_groups_, *x_);
      ++changes_;
    }
    ++done_;
    group.send(nothing(), group.rank(), averaged);
  }
  group.receive(nothing(), 0, reply);
}

/// Until it has had as many requests as `dismiss` says that there were.
void DynamicPrague::generate(comm::Communicator& group, GroupGenerator generator) const {
  Announcements announcements;
  double all = -1;
  for (std::int64_t requests = 0; double(requests) != all;) {
    const auto message = group.await(comm::Communicator::anyone, request);
    if (message.bytes > 0) {
      group.receive(base::Vector(std::span(&all, 1)), message.from, request);
      continue;
    }
    group.receive(nothing(), message.from, request);
    ++requests;
    for (const Members& members : generator.ask(message.from))
      announcements.send(group, members, reply);
  }
  announcements.wait();
  for (int rank = 0; rank < group.size(); ++rank) group.send(nothing(), rank, reply);
}

void DynamicPrague::entering(Worker& worker) {
  asked_ = done_ = 0;
  if (!generator_) return;
  const GroupGenerator fresh(options_, group_.size(), nodes_for(options_, group_),
                             base::stream(worker.progress().seed, base::Purpose::strategy, steps_));
  generator_->start([this, fresh, &group = generator_->group()] { generate(group, fresh); });
}

void DynamicPrague::dismiss() {
  double all = group_.all_reduce(double(asked_));
  if (!generator_) return;
  group_.send(base::Vector(std::span(&all, 1)), 0, request);
  generator_->join();
}

/// The service may have done a group for which this rank never came to ask.
void DynamicPrague::left() {
  for (; asked_ < done_; ++asked_) group_.receive(nothing(), group_.rank(), averaged);
}

}  // namespace parajoule::methods

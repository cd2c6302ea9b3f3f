// LSGD: K. Yu, T. Flynn, S. Yoo, N. D'Imperio, "Layered SGD: A Decentralized and Synchronous SGD
// Algorithm for Scalable Deep Neural Network Training", 2019, arXiv:1906.05936. Each group of ranks
// has a communicator, which trains nothing: groups talk to each other while the workers load their
// next batch.
//
//   worker         receive gbar_{t-1}    w <- w - lr_{t-1} gbar_{t-1}    send (n_r / n) g_r(w)
//   communicator   s <- sum over its workers    gbar <- sum over the communicators of s
//                  send gbar to its workers
//
// which is synchronous SGD: g is summed in the group first, then over the groups. The loop takes
// the batch before `step`, so that receiving comes after loading.
//
// Where we differ from the authors' code (github.com/ML4HPC/scalable_DNN): the late update takes
// the learning rate of the step that its gradient belongs to, not of the next, so the equality with
// synchronous SGD is exact in warm-up too; the communicator is the last rank of its group, not the
// first; gradients are weighed by the samples of the step. Weights need no exchange at the start,
// as all ranks begin with the same.
//
// An empty message in place of gradients says that a worker leaves. Communicators keep no weights:
// they are told those to be evaluated.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <numeric>
#include <string>
#include <vector>

#include "base/error.h"
#include "parallel/methods/options.h"
#include "parallel/methods/own_vector.h"

namespace parajoule::methods::lsgd {
namespace {

constexpr int upwards = 1, downwards = 2, evaluated = 3;  // tags

using Groups = std::vector<std::vector<int>>;

/// The last rank of each group is its communicator, and serves. Throws Error{usage} unless the
/// ranks make groups of one size, each with a worker.
Groups groups(int ranks, const comm::Nodes& nodes, const Settings& settings) {
  const std::int64_t wanted = settings.whole("ranks_per_group");
  if (wanted > ranks)
    refuse("lsgd: ranks_per_group = " + std::to_string(wanted) + ", but there are " +
           std::to_string(ranks) + " ranks; set it to a divisor of that number");
  const int per_group = int(wanted);
  Groups all(std::size_t(per_group == 0 ? nodes.count() : (ranks - 1) / per_group + 1));
  for (int rank = 0; rank < ranks; ++rank)
    all[std::size_t(per_group == 0 ? nodes.node[std::size_t(rank)] : rank / per_group)].push_back(
        rank);
  for (const auto& group : all) {
    if (group.size() != all.front().size())
      refuse("lsgd: " + std::to_string(ranks) +
             " ranks cannot be divided into groups of equal size; set ranks_per_group " +
             "to a divisor of that number");
    if (group.size() < 2)
      refuse("lsgd: a group needs one rank that sums and at least one that trains; set " +
             std::string(ranks < 2 ? "ranks" : "ranks_per_group") + " to at least 2");
  }
  return all;
}

class Lsgd final : public Method {
 public:
  Lsgd(comm::Communicator& world, const Settings& settings);

  void step(Worker& worker) override;
  void serve(Worker& worker) override;
  void leave(Worker& worker) override;
  void evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;
  void finish(Worker& worker) override;

 private:
  void receive();
  void receive_and_update(Worker& worker);
  bool reduce(base::Vector sum, base::Vector one);
  void broadcast(base::Vector sum);

  comm::Communicator& world_;
  std::vector<int> workers_;                           ///< of this rank's group
  int communicator_ = 0;                               ///< of this rank's group
  std::unique_ptr<comm::Communicator> communicators_;  ///< none on a worker
  enum class Due : std::uint8_t { nothing, receive, update } due_ = Due::nothing;
  OwnVector mean_;   ///< the gradient that is due, once it has been received
  double rate_ = 0;  ///< of its step
};

Lsgd::Lsgd(comm::Communicator& world, const Settings& settings) : world_(world) {
  std::vector<int> communicators;
  for (const auto& group : groups(world.size(), world.nodes(), settings)) {
    communicators.push_back(group.back());
    if (std::ranges::find(group, world.rank()) == group.end()) continue;
    workers_.assign(group.begin(), group.end() - 1);
    communicator_ = group.back();
  }
  if (world.rank() == communicator_) communicators_ = world.group(communicators);
}

void Lsgd::step(Worker& worker) {
  receive_and_update(worker);
  if (!mean_.made()) mean_.make(worker.gradients());
  worker.compute_gradients();
  const Progress at = worker.progress();
  const base::Vector gradients = worker.gradients();
  gradients.scale(at.samples == 0 ? 0 : double(at.samples) / double(at.samples_of_all));
  world_.send(gradients, communicator_, upwards);
  rate_ = at.learning_rate;
  due_ = Due::receive;
}

void Lsgd::receive() {
  if (due_ != Due::receive) return;
  world_.receive(*mean_, communicator_, downwards);
  due_ = Due::update;
}

void Lsgd::receive_and_update(Worker& worker) {
  receive();
  if (due_ == Due::nothing) return;
  if (!mean_.made()) mean_.make(worker.gradients());
  worker.update(worker.weights(), *mean_, {0, mean_->count()}, rate_);
  due_ = Due::nothing;
}

void Lsgd::leave(Worker& worker) {
  receive();
  world_.send(worker.gradients()[{0, 0}], communicator_, upwards);
}

void Lsgd::serve(Worker& worker) {
  const base::Vector sum = worker.gradients();
  if (!mean_.made()) mean_.make(worker.spare());
  while (reduce(sum, *mean_)) {
    communicators_->all_reduce(sum);
    broadcast(sum);
  }
}

/// Sums what the workers send; false if they leave instead.
bool Lsgd::reduce(base::Vector sum, base::Vector one) {
  std::size_t left = 0;
  for (int from : workers_) {
    const base::Vector to = from == workers_.front() ? sum : one;
    const bool leaves = world_.await(from, upwards).bytes == 0;
    world_.receive(leaves ? to[{0, 0}] : to, from, upwards);
    if (!leaves && from != workers_.front()) sum.add(one);
    left += leaves;
  }
  base::ensure(left == 0 || left == workers_.size(), "workers of a group leave together");
  return left == 0;
}

void Lsgd::broadcast(base::Vector sum) {
  std::vector<comm::Request> sending;
  for (int to : workers_) sending.push_back(world_.start_send(sum, to, downwards));
  for (comm::Request& one : sending) one.wait();
}

/// What is due is applied now instead of at the beginning of the next step: it is the same update.
void Lsgd::evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) {
  if (communicators_) return world_.receive(weights, workers_.front(), evaluated);
  receive_and_update(worker);
  Method::evaluation_weights(worker, weights, buffers);
  if (world_.rank() == workers_.front()) world_.send(weights, communicator_, evaluated);
}

void Lsgd::save(base::Archive& archive) {
  if (communicators_) return;
  receive();
  archive.put("due", std::int64_t(due_ == Due::update));
  archive.put("rate", rate_);
  if (due_ == Due::update) mean_.save(archive, "mean");
}

void Lsgd::load(const base::Archive& archive) {
  if (communicators_) return;
  due_ = archive.whole("due") != 0 ? Due::update : Due::nothing;
  rate_ = archive.number("rate");
  mean_.load(archive, "mean");
}

void Lsgd::finish(Worker& worker) {
  if (!communicators_) receive_and_update(worker);
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  std::vector<int> workers;
  for (const auto& group : groups(ranks, nodes, settings))
    workers.insert(workers.end(), group.begin(), group.end() - 1);
  const auto place = std::ranges::find(workers, rank);
  if (place == workers.end()) return {};
  return {.trains = int(place - workers.begin()), .share = 1.0 / double(workers.size())};
}

Traits traits(const Settings&) {
  return {.pace = Pace::common, .drift = 2, .round = 2, .serving = Serving::sums};
}

}  // namespace

Entry entry() {
  return {.name = "lsgd",
          .summary =
              "synchronous; one rank per group only sums gradients, while the others load their "
              "batches",
          .paper = "arXiv:1906.05936",
          .options = {whole(
              "ranks_per_group", "0",
              "ranks in a group, including the one that only sums; 0: all ranks of a node", 0)},
          .role = role,
          .traits = traits,
          .make = construct<Lsgd>};
}

}  // namespace parajoule::methods::lsgd

// Synchronous SGD with backup workers: J. Chen, X. Pan, R. Monga, S. Bengio, R. Jozefowicz,
// "Revisiting Distributed Synchronous SGD", 2016, arXiv:1604.00981. Of N + b ranks the server takes
// the first N gradients of each step, so that b slow ranks hold nobody up.
//
//   worker p   g_p <- g_p(w_t)    push g_p    wait for a newer w
//   server     with N gradients of w_t:  w_{t+1} <- w_t - lr sum_p n_p g_p / sum_p n_p
//              send it to those N; drop a gradient of older weights, and send the newest
//
// n_p are the samples of rank p in the step. Here each rank has its part of an epoch's samples, so
// one that was late passes over its batches of the steps that the others have taken meanwhile.
// Ranks without samples in a step are not among the N; if fewer than N have any, all are waited
// for. Gradients are fetched when the last of the N has come, and added in the order of the ranks.
#include "parallel/methods/server/backup_workers.h"

#include <algorithm>
#include <string>

#include "base/error.h"

namespace parajoule::methods {
namespace {

constexpr int steps_over = 11;  // a tag, beside those of served.cpp

base::Vector vector_of(std::int64_t& number) { return base::Vector(std::span(&number, 1)); }

}  // namespace

BackupWorkers::BackupWorkers(comm::Communicator& world, Options options)
    : Served(world, 1), wanted_(workers() - int(options.backups)), told_(std::size_t(workers())) {}

Role BackupWorkers::part(int rank, int ranks, Options options) {
  if (options.backups + 2 > ranks)
    throw base::Error(
        base::Fault::usage,
        "backup_workers.backups = " + std::to_string(options.backups) + " with " +
            std::to_string(ranks) + " ranks, of which one serves: no gradient would " +
            "be waited for; set ranks to at least " + std::to_string(options.backups + 2));
  return Served::part(rank, ranks, 1);
}

void BackupWorkers::step(Worker& worker) {
  if (taken_++ < over_) return;
  worker.compute_gradients();
  exchange(worker, worker.gradients(), worker.weights());
  world_.receive(vector_of(over_), workers(), steps_over);
}

void BackupWorkers::pushed(Worker& worker, const Push& push) {
  if (told_[std::size_t(push.from)] < applied_) {
    take(push.from, worker.gradients());
    return let_go(worker, push.from);
  }
  round_.emplace(push.from, push);
  if (!enough()) return;
  apply(worker);
  for (const auto& [rank, pushed] : round_) let_go(worker, rank);
  round_.clear();
}

bool BackupWorkers::enough() const {
  const auto with_samples =
      std::ranges::count_if(round_, [](const auto& of) { return of.second.share > 0; });
  return with_samples == wanted_ || int(round_.size()) == workers();
}

void BackupWorkers::apply(Worker& worker) {
  if (sum_.empty()) sum_ = worker.spare();
  own(sum_).fill(0);
  double shares = 0;
  for (const auto& [rank, push] : round_) {
    take(rank, worker.gradients());
    own(sum_).add(own(worker.gradients()), push.share);
    shares += push.share;
  }
  if (shares > 0) own(sum_).scale(1 / shares);
  update(worker, sum_, round_.begin()->second.learning_rate);
  ++applied_;
}

void BackupWorkers::let_go(Worker& worker, int rank) {
  told_[std::size_t(rank)] = applied_;
  answer(rank, worker.weights());
  world_.send(vector_of(applied_), rank, steps_over);
}

}  // namespace parajoule::methods

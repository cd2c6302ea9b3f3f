// Asynchronous decentralized parallel SGD: X. Lian, W. Zhang, C. Zhang, J. Liu, "Asynchronous
// Decentralized Parallel Stochastic Gradient Descent", ICML 2018, arXiv:1710.06952. Each rank, at
// its own pace:
//
//   g <- g_i(snapshot of x_i)
//   with a random neighbour j, atomically:  x_i, x_j <- (x_i + x_j) / 2
//   x_i <- x_i - lr g
//
// Ranks that waited for each other in a circle would never go on. So, as in the paper, the graph is
// bipartite: odd ranks are active and choose an even one in each step; even ranks are passive, and
// their services answer. The average is under way during the active rank's pass, and waits for no
// other rank's. Momentum is each rank's own.
#include "parallel/methods/gossip/adpsgd.h"

#include <set>
#include <string>

#include "base/error.h"
#include "base/seed.h"

namespace parajoule::methods {
namespace {

bool passive(int rank) { return rank % 2 == 0; }

/// Both ways round the ring, at odd distances: 1, or 1, 3, 5, 9, 17 ... below `reach`.
Partners round_the_ring(int rank, int ranks, int reach) {
  std::set<int> found;
  for (int distance = 1; distance < reach; distance = distance == 1 ? 3 : 2 * distance - 1)
    for (const int other : {(rank + distance) % ranks, (rank - distance + ranks) % ranks})
      if (passive(other)) found.insert(other);
  Partners partners;
  for (const int other : found) partners.listed.push_back({other, 1});
  return partners;
}

Partners of_matrix(std::string_view file, int rank, int ranks) {
  const layout::Mixing row = layout::mixing(file, rank, ranks, {"shuffled_ring"});
  for (const auto& [other, weight] : row.neighbours)
    if (passive(other) == passive(rank))
      throw base::Error(base::Fault::input,
                        std::string(file) + ": " + std::to_string(rank) + " and " +
                            std::to_string(other) +
                            " are neighbours, but AD-PSGD needs a bipartite graph: join odd "
                            "numbers only with even ones");
  return {.listed = row.neighbours};
}

}  // namespace

Partners partners_of(std::string_view topology, int rank, int ranks) {
  Partners partners;
  if (topology == "ring" || topology == "exponential")
    partners = round_the_ring(rank, ranks, topology == "ring" ? 2 : ranks);
  else if (topology == "shuffled_ring" || topology == "complete")
    partners.any_below = ranks;  // in a ring that is shuffled each time, any is as likely
  else
    partners = of_matrix(topology, rank, ranks);
  return passive(rank) ? Partners() : partners;
}

void Adpsgd::step(Worker& worker) {
  enter(worker);
  begin_average(worker.progress());
  worker.compute_gradients();
  end_average();
  if (worker.progress().samples > 0) update(worker);
  take_snapshot(worker);
}

void Adpsgd::begin_average(const Progress& progress) {
  if (progress.partner && (partners_.empty() || !passive(*progress.partner)))
    throw base::Error(base::Fault::input,
                      "events: in [" + std::to_string(group_.rank()) + ", " +
                          std::to_string(*progress.partner) +
                          "] the first rank must be odd (active), and the second even (passive)");
  if (partners_.empty()) return;
  const int partner = progress.partner ? *progress.partner : rank_of(choose(progress));
  // Nobody asks an active rank, so x stays as it is. Its idle service keeps both moving.
  transfers_.add(group_.start_send(*x_, partner, request));
  transfers_.add(group_.start_receive(theirs_, partner, reply));
}

void Adpsgd::end_average() {
  if (partners_.empty()) return;
  transfers_.wait();
  const comm::Hold hold(*lock_);
  mix(theirs_, 0.5);
}

void Adpsgd::answer(comm::Communicator& group) {
  for (int from = next_request(group); from != group.rank(); from = next_request(group)) {
    group.receive(theirs_, from, request);
    {
      const comm::Hold hold(*lock_);
      sent_.copy(*x_);
      mix(theirs_, 0.5);
    }
    group.send(sent_, from, reply);
  }
}

int Adpsgd::choose(const Progress& progress) const {
  base::Stream stream = base::stream(progress.seed, base::Purpose::strategy, steps_, group_.rank());
  if (partners_.any_below > 0) return 2 * int(stream.below((partners_.any_below + 1) / 2));
  double odds = 0;
  for (const auto& partner : partners_.listed) odds += partner.weight;
  double left = stream.uniform() * odds;
  for (const auto& partner : partners_.listed) {
    left -= partner.weight;
    if (left < 0) return partner.rank;
  }
  return partners_.listed.back().rank;
}

void Adpsgd::prepare(Worker& worker) {
  theirs_ = worker.spare();
  if (partners_.empty()) sent_ = worker.spare();
}

}  // namespace parajoule::methods

#include "parallel/methods/gossip/pair_average.h"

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

void PairAverage::begin(const Progress& progress) {
  if (progress.partner && (partners_.empty() || !passive(*progress.partner)))
    throw base::Error(base::Fault::input,
                      "events: in [" + std::to_string(replica_.group.rank()) + ", " +
                          std::to_string(*progress.partner) +
                          "] the first rank must be odd (active), and the second even (passive)");
  if (partners_.empty()) return;
  const int partner = progress.partner ? *progress.partner : rank_of(choose(progress));
  // Nobody asks an active rank, so x stays as it is. Its idle service keeps both moving.
  transfers_.add(replica_.group.start_send(*replica_.x, partner, request_tag));
  transfers_.add(replica_.group.start_receive(theirs_, partner, reply_tag));
}

void PairAverage::end() {
  if (partners_.empty()) return;
  transfers_.wait();
  const comm::Hold hold(*replica_.lock);
  replica_.mix(theirs_, 0.5);
}

void PairAverage::answer(comm::Communicator& group) {
  for (int from = replica_.next_request(group); from != group.rank();
       from = replica_.next_request(group)) {
    group.receive(theirs_, from, request_tag);
    {
      const comm::Hold hold(*replica_.lock);
      sent_.copy(*replica_.x);
      replica_.mix(theirs_, 0.5);
    }
    group.send(sent_, from, reply_tag);
  }
}

int PairAverage::choose(const Progress& progress) const {
  base::Stream stream =
      base::stream(progress.seed, base::Purpose::strategy, replica_.steps, replica_.group.rank());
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

void PairAverage::prepare(Worker& worker) {
  theirs_ = worker.spare();
  if (partners_.empty()) sent_ = worker.spare();
}

}  // namespace parajoule::methods

// AD-PSGD and its hierarchical form in every world, against their formulas and the values of the
// specification.
#include <gmock/gmock.h>

#include "gossip.h"
#include "parallel/methods/gossip/pair_average.h"

namespace parajoule::method_tests {
namespace adpsgd_test {

TEST(Adpsgd, GivesTheValuesOfToy4) {  // Q3b
  Problem problem = toy4();
  problem.events = {{1, 0}, {0}, {3, 2}, {2}, {1, 2}, {3, 0}, {0}, {2}};
  const Outcome found = run(gossip("adpsgd", {}, problem, 4, 2));
  expect_after(found, 1, {{0.1}, {-0.2}, {0.6}, {0.2}}, 1e-9);
  expect_after(found, 2, {{0.24}, {0.04}, {0.62}, {0.27}}, 1e-9);
  expect_ends_with(found, {(0.24 + 0.04 + 0.62 + 0.27) / 4}, 1e-9);
}

TEST(Adpsgd, EqualsItsSequentialSimulation) {
  constexpr int steps = 7;
  for (const int ranks : rank_counts) {
    Problem problem = uneven(ranks, 37);
    for (int step = 0; step < steps; ++step)
      for (int rank = ranks; rank-- > 0;) {
        auto& event = problem.events.emplace_back(1, rank);
        if (rank % 2 == 1) event.push_back(2 * ((rank + step) % ((ranks + 1) / 2)));
      }
    const Outcome found = run(gossip("adpsgd", {}, problem, ranks, steps));
    Replicas all(problem, ranks);
    std::vector<Row> snapshot = all.w;
    for (std::size_t e = 0; e < problem.events.size(); ++e) {
      const auto& event = problem.events[e];
      const int rank = event[0], step = int(e) / ranks;
      const Row gradient = quadratic_gradient(problem, rank, snapshot[rank]);
      if (event.size() == 2) all.w[rank] = all.w[event[1]] = mean({all.w[rank], all.w[event[1]]});
      if (has_samples(problem, rank, step)) all.update(rank, gradient, 0.1);
      snapshot[rank] = all.w[rank];
      expect_near(found.after(step + 1, rank), snapshot[rank], 1e-13, "event " + std::to_string(e));
    }
    expect_ends_with(found, mean(all.w));
  }
}

std::vector<int> listed(std::string_view topology, int rank, int ranks) {
  std::vector<int> found;
  for (const auto& one : methods::partners_of(topology, rank, ranks).listed)
    found.push_back(one.rank);
  return found;
}

TEST(Adpsgd, OddRanksChooseAmongTheirEvenNeighbours) {
  using testing::ElementsAre;
  EXPECT_THAT(listed("ring", 1, 2), ElementsAre(0));
  EXPECT_THAT(listed("ring", 3, 4), ElementsAre(0, 2));
  EXPECT_THAT(listed("ring", 3, 5), ElementsAre(2, 4));
  EXPECT_THAT(listed("exponential", 1, 32), ElementsAre(0, 2, 4, 6, 10, 16, 18, 24, 28, 30));
  for (const char* topology : {"ring", "exponential", "shuffled_ring", "complete"})
    EXPECT_TRUE(methods::partners_of(topology, 2, 8).empty());
}

TEST(Adpsgd, ComesToAConsensusOnEveryGraph) {
  for (const std::string topology : {"ring", "exponential", "shuffled_ring"})
    for (const int ranks : {5, 8}) {
      Problem problem = still(scattered(ranks));
      for (int rank = 0; rank < ranks; ++rank) problem.events.push_back({rank});
      const Outcome found = run(gossip("adpsgd", {{"topology", topology}}, problem, ranks, 60));
      EXPECT_LT(consensus_distance(found.weights.back()), 1e-4 * consensus_distance(problem.start))
          << topology << " of " << ranks;
    }
}

TEST(Adpsgd, OnOneRankIsSerialBitForBit) {  // I15
  expect_serial_on_one_rank("adpsgd", {});
  expect_serial_on_one_rank("hierarchical_adpsgd", {});
}

TEST(HierarchicalAdpsgd, OnOneNodeIsSynchronous) {
  for (const int ranks : rank_counts) {
    const Problem problem = uneven(ranks, 37);
    const Outcome found = run(gossip("hierarchical_adpsgd", {}, problem, ranks, 7));
    Replicas all(problem, ranks);
    for (int step = 1; step <= 7; ++step) {
      all.step_together(0.1);
      expect_after(found, step, all.w);
    }
    expect_ends_with(found, all.w[0]);
  }
}

TEST(HierarchicalAdpsgd, KeepsEachNodeAlikeAndConservesTheMeanOfTheNodes) {
  const std::vector<Row> nodes = scattered(3);
  Case made = gossip("hierarchical_adpsgd", {},
                     still({nodes[0], nodes[0], nodes[1], nodes[1], nodes[2]}), 5, 40);
  made.ranks_per_node = 2;
  for (const World& world : worlds()) {
    const Outcome found = run(made, world);
    for (const auto& after : found.weights) {
      EXPECT_EQ(after[0], after[1]);
      EXPECT_EQ(after[2], after[3]);
    }
    expect_near(found.weights.back()[2], mean(nodes), 1e-2, "the active node");
    expect_ends_with(found, mean(nodes), 1e-12);
  }
}

}  // namespace adpsgd_test
}  // namespace parajoule::method_tests

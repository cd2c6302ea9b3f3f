// What all gossip and group methods hold in every world, also in an order that nobody scripts.
#include <limits>
#include <numeric>

#include <gtest/gtest.h>

#include "gossip.h"
#include "parallel/methods/catalog.h"

namespace parajoule::method_tests {
namespace every_gossip_test {

std::vector<Case> all_of_them(int ranks) {
  std::vector<Case> all = methods_that_gossip(ranks);
  for (Case& each : unscripted_methods()) all.push_back(std::move(each));
  for (Case& each : all) {
    each.ranks = ranks;
    each.steps = 8;
    each.evaluate = true;
  }
  return all;
}

/// With the weights of `start`, and no gradients.
Case standing_at(Case made, const std::vector<Row>& start) {
  const auto events = made.problem.events;
  made.problem = still(start);
  made.problem.events = events;
  return made;
}

TEST(Gossip, KeepsARankWithoutANumberOutOfEveryAverage) {
  for (const int lost : {0, 3})
    for (const Case& each : all_of_them(4)) {
      if (each.method == "hierarchical_adpsgd" && !each.ranks_per_node) continue;  // one learner
      std::vector<Row> start(4, Row(37, 2));
      start[std::size_t(lost)][5] = std::numeric_limits<double>::quiet_NaN();
      for (const World& world : worlds()) {
        SCOPED_TRACE(std::string(each.method) + ", " + std::string(world.name));
        const Outcome found = run(standing_at(each, start), world);
        for (int rank = 0; rank < 4; ++rank) {
          if (rank == lost)
            EXPECT_TRUE(std::isnan(found.after(8, rank)[5]));
          else
            expect_near(found.after(8, rank), Row(37, 2), 1e-12, "a rank with numbers");
        }
        expect_ends_with(found, Row(37, 2), 1e-12);
      }
    }
}

TEST(Gossip, InAnyOrderLosesNothingOverACheckpoint) {
  for (const int ranks : rank_counts)
    for (Case each : unscripted_methods()) {
      if (each.method == "gossip_pull") continue;  // one side of a pull stays as it is
      each = standing_at(each, scattered(ranks));
      each.ranks = ranks;
      each.steps = 8;
      each.resume_after = 3;
      each.evaluate = true;
      if (each.method != "hierarchical_adpsgd") {
        std::vector<std::int64_t> speeds(std::size_t(ranks), 4);
        speeds[0] = ranks > 1 ? 1 : 4;  // it takes no step before the checkpoint, but answers
        each.settings["speeds"] = speeds;
      }
      for (const World& world : worlds()) {
        SCOPED_TRACE(std::string(each.method) + " on " + std::to_string(ranks));
        expect_ends_with(run(each, world), mean(scattered(ranks)), 1e-12);
      }
    }
}

/// Bytes and messages of all ranks together in ten steps of 37 parameters, without the end.
comm::Communicator::Traffic sent(Case made, const World& world) {
  made.sum = "ring";
  made.evaluate = false;
  made.problem = varied(made.ranks, 37);
  comm::Communicator::Traffic sum;
  made.steps = 12;
  for (const auto& own : run(made, world).traffic)
    sum = {sum.bytes + own.bytes, sum.messages + own.messages};
  made.steps = 2;
  for (const auto& own : run(made, world).traffic)
    sum = {sum.bytes - own.bytes, sum.messages - own.messages};
  return sum;
}

TEST(Traffic, OfGossipIsOneVectorForEachPeer) {
  struct Formula {
    std::string_view method;
    Given settings;
    std::uint64_t vectors;      ///< in ten steps of eight ranks
    std::uint64_t numbers = 0;  ///< sent besides, each in a message of its own
    std::uint64_t longer = 0;   ///< numbers behind each vector
  };
  const std::string free = "free";
  const std::int64_t two = 2;
  const Formula formulas[] = {{"gossip_pull", {{"period", two}}, 40},
                              {"gossip_pull", {{"mode", free}}, 80},
                              {"gossip_push", {{"period", two}}, 40},
                              {"gossip_push", {{"mode", free}, {"weighted", false}}, 80},
                              {"gossip_push", {{"mode", free}}, 80, 80},
                              {"dpsgd", {}, 160},
                              {"dpsgd", {{"topology", std::string("shuffled_ring")}}, 160},
                              {"dpsgd", {{"topology", std::string("exponential")}}, 400},
                              {"adpsgd", {}, 80},
                              {"sgp", {{"late", two}}, 80, 0, 1},
                              {"noloco", {{"period", two}}, 40}};
  for (const Formula& formula : formulas)
    for (const World& world : worlds()) {
      const auto found = sent(gossip(formula.method, formula.settings, {}, 8, 0), world);
      EXPECT_EQ(found.bytes, 8 * (formula.vectors * (37 + formula.longer) + formula.numbers))
          << formula.method << ", " << world.name;
      EXPECT_EQ(found.messages, formula.vectors + formula.numbers) << formula.method;
    }
}

TEST(Traffic, OfGroupsIsARingSumOfTheWeightsAndOfOneNumber) {
  const Given pairs{{"generator", std::string("static")}, {"group_size", std::int64_t(2)}};
  Case nodes = gossip("hierarchical_adpsgd", {}, {}, 8, 0);
  nodes.ranks_per_node = 2;
  for (const World& world : worlds()) {
    // 2 (g - 1) times the numbers, in each of four groups.
    EXPECT_EQ(sent(gossip("prague", pairs, {}, 8, 0), world).bytes, 10 * 4 * 2 * (37 + 1) * 8);
    // Each node also broadcasts the weights, and sends them to another node.
    EXPECT_EQ(sent(nodes, world).bytes, 10 * 4 * (2 * (37 + 1) + 37 + 37) * 8);
  }
}

}  // namespace every_gossip_test
}  // namespace parajoule::method_tests

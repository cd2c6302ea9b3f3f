// Gossiping SGD, pull and push, in every world against its formulas.
#include "gossip.h"

#include <numeric>

#include <gmock/gmock.h>

#include "parallel/methods/gossip/peers.h"

namespace parajoule::method_tests {
namespace gossip_test {

using methods::gossip_peer;

constexpr int steps = 7;
constexpr std::int64_t period = 2;

Given given(const std::string& mode) { return {{"mode", mode}, {"period", period}}; }
Given given(const std::string& mode, bool weighted) {
  Given all = given(mode);
  all["weighted"] = weighted;
  return all;
}

Row normalised(Row weights) {
  const double sum = std::accumulate(weights.begin(), weights.end(), 0.0);
  for (double& weight : weights) weight /= sum;
  return weights;
}

TEST(GossipPeer, IsAnyOtherRankEquallyOften) {
  constexpr int ranks = 8, draws = 7000;
  for (int rank = 0; rank < ranks; ++rank) {
    std::vector<int> count(ranks);
    for (int e = 0; e < draws; ++e) ++count[std::size_t(gossip_peer(1, e, rank, ranks))];
    EXPECT_EQ(count[std::size_t(rank)], 0);
    double chi_squared = 0;
    for (int other = 0; other < ranks; ++other)
      if (other != rank) chi_squared += std::pow(count[std::size_t(other)] - 1000, 2) / 1000;
    EXPECT_LT(chi_squared, 22.46);  // six degrees of freedom, p = 0.001
  }
}

TEST(GossipPull, InRoundsEqualsItsSequentialSimulation) {
  for (const int ranks : rank_counts) {
    const Problem problem = uneven(ranks, 37);
    const Outcome found = run(gossip("gossip_pull", given("rounds"), problem, ranks, steps));
    Replicas all(problem, ranks);
    for (int step = 0; step < steps; ++step) {
      const std::vector<Row> before = all.w, gradients = all.gradients();
      for (int r = 0; r < ranks && ranks > 1 && step % period == 1; ++r)
        all.w[r] = mean({before[r], before[gossip_peer(0, step / period, r, ranks)]});
      apply(all, problem, step, gradients);
      expect_after(found, step + 1, all.w);
    }
    expect_ends_with(found, mean(all.w));
  }
}

TEST(GossipPull, OfTwoRanksIsAnAllReduceOfTheWeights) {
  const Outcome found = run(gossip("gossip_pull", {}, varied(2, 5), 2, 9));
  const Outcome other = run(gossip("delayed_averaging", {}, varied(2, 5), 2, 9));
  for (int step = 1; step <= 9; ++step) expect_after(found, step, other.weights[step - 1]);
}

/// One round of pushes; `a` are the masses.
void push_round(std::vector<Row>& x, Row& a, int round, bool weighted_push) {
  const int ranks = int(x.size());
  const std::vector<Row> before = x;
  const Row had = a;
  for (int to = 0; to < ranks; ++to) {
    Row share(x.size());
    for (int from = 0; from < ranks; ++from)
      if (from == to || gossip_peer(0, round, from, ranks) == to)
        share[from] = weighted_push ? had[from] / 2 : 1;
    x[to] = weighted(before, normalised(share));
    if (weighted_push) a[to] = std::accumulate(share.begin(), share.end(), 0.0);
  }
}

TEST(GossipPush, InRoundsEqualsItsSequentialSimulation) {
  for (const bool with_masses : {false, true})
    for (const int ranks : rank_counts) {
      const Problem problem = uneven(ranks, 37);
      const Outcome found =
          run(gossip("gossip_push", given("rounds", with_masses), problem, ranks, steps));
      Replicas all(problem, ranks);
      Row a(std::size_t(ranks), 1);
      for (int step = 0; step < steps; ++step) {
        const std::vector<Row> gradients = all.gradients();
        if (ranks > 1 && step % period == 1) push_round(all.w, a, int(step / period), with_masses);
        apply(all, problem, step, gradients);
        expect_after(found, step + 1, all.w);
      }
      expect_ends_with(found, weighted(all.w, normalised(a)));
    }
}

/// Free ranks that take turns. `exchange(x, own, peer)` is the method's rule; `stepped(rank)` is
/// told the end of a step; returns x.
template <class Exchange, class Stepped>
std::vector<Row> expect_in_turns(const Outcome& found, const Problem& problem, int ranks,
                                 Exchange exchange, Stepped stepped) {
  Replicas all(problem, ranks);
  std::vector<Row> snapshot = all.w;
  for (int step = 0; step < steps; ++step)
    for (int rank = 0; rank < ranks; ++rank) {
      const Row gradient = quadratic_gradient(problem, rank, snapshot[rank]);
      if (ranks > 1 && step % period == 1)
        exchange(all.w, rank, gossip_peer(0, step / period, rank, ranks));
      if (has_samples(problem, rank, step)) all.update(rank, gradient, 0.1);
      snapshot[rank] = all.w[rank];
      stepped(rank);
      expect_near(found.after(step + 1, rank), snapshot[rank], 1e-13, "a step in turn");
    }
  return all.w;
}

TEST(GossipPull, FreeEqualsItsSequentialSimulation) {
  for (const int ranks : rank_counts) {
    const Problem problem = in_turns(uneven(ranks, 37), ranks);
    const Outcome found = run(gossip("gossip_pull", given("free"), problem, ranks, steps));
    const auto pull = [](std::vector<Row>& x, int i, int j) { x[i] = mean({x[i], x[j]}); };
    expect_ends_with(found, mean(expect_in_turns(found, problem, ranks, pull, [](int) {})));
  }
}

TEST(GossipPush, FreeEqualsItsSequentialSimulation) {
  for (const bool with_masses : {false, true})
    for (const int ranks : rank_counts) {
      const Problem problem = in_turns(uneven(ranks, 37), ranks);
      const Outcome found =
          run(gossip("gossip_push", given("free", with_masses), problem, ranks, steps));
      Row a(std::size_t(ranks), 1);  // without masses: how many weights are in the mean so far
      const auto push = [&](std::vector<Row>& x, int i, int j) {
        const double sent = with_masses ? a[i] /= 2 : 1;
        x[j] = weighted({x[j], x[i]}, normalised({a[j], sent}));
        a[j] += sent;
      };
      const auto stepped = [&](int rank) { a[rank] = with_masses ? a[rank] : 1; };
      const std::vector<Row> x = expect_in_turns(found, problem, ranks, push, stepped);
      expect_ends_with(found, with_masses ? weighted(x, normalised(a)) : mean(x));
    }
}

TEST(GossipPush, WithMassesEndsAtTheMeanOnEveryRank) {
  for (const std::string mode : {"rounds", "free"}) {
    Problem problem = still(scattered(8));
    if (mode == "free") problem = in_turns(problem, 8);
    const Outcome found = run(gossip("gossip_push", {{"mode", mode}}, problem, 8, 80));
    expect_after(found, 80, {8, mean(problem.start)}, 1e-6);
    expect_ends_with(found, mean(problem.start), 1e-12);
  }
}

TEST(Gossip, OnOneRankIsSerialBitForBit) {  // I15
  for (const char* method : {"gossip_pull", "gossip_push"})
    for (const char* mode : {"rounds", "free"}) expect_serial_on_one_rank(method, given(mode));
}

TEST(Gossip, InRoundsRefusesWhatOnlyFreeRanksCanDo) {
  using testing::HasSubstr;
  const Given speeds{{"speeds", std::vector<std::int64_t>{2, 1}}};
  EXPECT_THAT(refusal(gossip("gossip_pull", speeds, varied(2, 1), 2, 1)), HasSubstr("\"free\""));
  EXPECT_THAT(refusal(gossip("gossip_push", {}, in_turns(varied(2, 1), 2), 2, 1)),
              HasSubstr("order cannot be chosen"));
}

}  // namespace gossip_test
}  // namespace parajoule::method_tests

// NoLoCo in every world, against its formula and the values of its specification.
#include <gmock/gmock.h>

#include "gossip.h"
#include "parallel/methods/gossip/peers.h"

namespace parajoule::method_tests {
namespace noloco_test {

using methods::paired_peer;

const Given every_second{{"period", std::int64_t(2)}};

TEST(Noloco, DrawsThePairsOfItsSpecification) {
  EXPECT_EQ(paired_peer(0, 0, 3, 4), 0);
  EXPECT_EQ(paired_peer(0, 1, 0, 4), 1);
  EXPECT_EQ(paired_peer(0, 2, 2, 4), 0);
  EXPECT_EQ(paired_peer(0, 0, 4, 5), 3);
  EXPECT_EQ(paired_peer(0, 0, 2, 5), std::nullopt);
}

TEST(Noloco, GivesTheValuesOfToy4) {
  const Outcome found = run(gossip("noloco", every_second, toy4(), 4, 6));
  expect_after(found, 2, {{0.1785}, {0.231}, {0.231}, {0.1785}}, 1e-9);
  expect_after(found, 4, {{0.18564875}, {0.22764875}, {0.7159075}, {0.6739075}}, 1e-9);
  expect_after(found, 6, {{0.658178557}, {0.188524665}, {1.056135557}, {0.571781665}}, 1e-9);
  expect_ends_with(found, {0.618655111}, 1e-9);
}

TEST(Noloco, EqualsItsSequentialSimulation) {
  for (const int ranks : rank_counts) {
    const Problem problem = uneven(ranks, 37);
    const Outcome found = run(gossip("noloco", every_second, problem, ranks, 9));
    Replicas all(problem, ranks);
    std::vector<Row> phi = all.w, v = all.v;
    for (int step = 1; step <= 9; ++step) {
      all.step(0.1);
      const std::vector<Row> w = all.w;
      for (int r = 0; r < ranks && step % 2 == 0; ++r) {
        const int s = paired_peer(0, step / 2 - 1, r, ranks).value_or(r);
        v[r] = weighted({v[r], mean({w[r], w[s]}), phi[r]}, {0.5, 0.7, -0.7});
        all.w[r] = phi[r] = weighted({phi[r], v[r]}, {1, 1});
      }
      expect_after(found, step, all.w);
    }
    expect_ends_with(found, mean(all.w));
  }
}

TEST(Noloco, OfTwoRanksWithoutAnOuterOptimizerIsLocalSgd) {
  Given plain{{"period", std::int64_t(2)}, {"outer_rate", 1.0}, {"outer_momentum", 0.0}};
  const Outcome found = run(gossip("noloco", plain, uneven(2, 5), 2, 8));
  const Outcome local = run(gossip("local_sgd", every_second, uneven(2, 5), 2, 8));
  for (int step = 1; step <= 8; ++step) expect_after(found, step, local.weights[step - 1]);
}

TEST(Noloco, RefusesAnOuterOptimizerThatDrivesRanksApart) {
  const Given of_diloco{{"outer_momentum", 0.9}};
  EXPECT_THAT(refusal(gossip("noloco", of_diloco, varied(3, 1), 3, 1)),
              testing::HasSubstr("must be below 0.38"));
  EXPECT_EQ(refusal(gossip("noloco", of_diloco, varied(2, 1), 2, 1)), "");
}

}  // namespace noloco_test
}  // namespace parajoule::method_tests

// DiLoCo in every world, against its formula and the values of its specification.
#include <gmock/gmock.h>

#include "compressions.h"

namespace parajoule::method_tests::diloco_test {

Case every_second_step(Given given, const Problem& problem, int ranks) {
  given["period"] = std::int64_t(2);
  Case each{"diloco", given, problem, ranks, 9};
  each.evaluate = true;
  return each;
}

TEST(Diloco, GivesTheValuesOfToy4) {
  const Outcome found = run(every_second_step({}, toy4(), 4));
  int step = 0;
  for (const double weight : {0.389025, 0.724001119, 0.925149437, 0.981843504})
    expect_after(found, step += 2, std::vector(4, Row{weight}), 1e-9);
  expect_after(found, 9, {{0.983659153}, {0.585474803}, {1.287290453}, {0.789106102}}, 1e-9);
  expect_ends_with(found, {0.911382628}, 1e-9);
}

TEST(Diloco, EqualsItsSequentialSimulation) {
  for (const int ranks : rank_counts)
    for (const std::string name : {"none", "topk", "one_bit", "powersgd", "four_bits"}) {
      SCOPED_TRACE(name);
      const Problem problem = without_ties(ranks);
      const Outcome found = run(every_second_step({{"compression", name}}, problem, ranks));
      Replicas all(problem, ranks);
      CompressedSum sum({{"compression", name}}, ranks);
      Row phi = all.w[0], v(phi.size());
      for (int step = 1; step <= 9; ++step) {
        all.step(0.1);
        if (step % 2 == 0) {
          for (Row& w : all.w) w = weighted({phi, w}, {1, -1});
          const Row d = sum(all.w, Row(all.w.size(), 1.0 / ranks));
          v = weighted({v, d}, {0.9, 1});
          std::ranges::fill(all.w, phi = weighted({phi, d, v}, {1, -0.7, -0.7 * 0.9}));
        }
        expect_after(found, step, all.w, 1e-10);
      }
      expect_ends_with(found, mean(all.w), 1e-10);
    }
}

TEST(Diloco, WithoutAnOuterOptimizerIsLocalSgd) {
  const Given plain{{"outer_rate", 1.0}, {"outer_momentum", 0.0}};
  const Outcome found = run(every_second_step(plain, uneven(3, 5), 3));
  const Outcome local = run({"local_sgd", {{"period", std::int64_t(2)}}, uneven(3, 5), 3, 9});
  for (int step = 1; step <= 9; ++step) expect_after(found, step, local.weights[step - 1]);
}

TEST(Diloco, RefusesTwoOuterMomenta) {
  Given given{{"compression", std::string("topk")}, {"momentum", 0.9}};
  EXPECT_THAT(refusal(every_second_step(given, uneven(2, 3), 2)),
              testing::HasSubstr("set outer_momentum = 0"));
  given["outer_momentum"] = 0.0;
  EXPECT_EQ(refusal(every_second_step(given, uneven(2, 3), 2)), "");
}

}  // namespace parajoule::method_tests::diloco_test

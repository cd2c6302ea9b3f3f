// Stochastic gradient push in every world, against its formulas and the values of its
// specification.
#include <deque>
#include <filesystem>
#include <fstream>

#include <gtest/gtest.h>
#include <unistd.h>

#include "gossip.h"

namespace parajoule::method_tests {
namespace sgp_test {

TEST(Sgp, HasTheExactMeanOfEightRanksAfterThreeSteps) {  // SGP1
  std::vector<Row> start;
  for (int r = 0; r < 8; ++r) start.push_back({double(r * r)});
  const Outcome found = run(gossip("sgp", {}, still(start), 8, 3));
  EXPECT_NE(found.after(2, 0), Row{17.5});
  expect_after(found, 3, {8, Row{17.5}}, 0);
}

TEST(Sgp, FindsTheMeanOnAnIrregularGraph) {  // SGP2
  const auto file = std::filesystem::temp_directory_path() / ("sgp." + std::to_string(getpid()));
  std::ofstream(file) << "1/3 0 0 1/2\n1/3 1/2 0 0\n1/3 1/2 1/2 0\n0 0 1/2 1/2\n";
  const Outcome found =
      run(gossip("sgp", {{"topology", file.string()}}, still({{4}, {0}, {0}, {0}}), 4, 80));
  std::filesystem::remove(file);
  // x = (4/3, 4/3, 4/3, 0), w = (5/6, 5/6, 4/3, 1)
  expect_after(found, 1, {{1.6}, {1.6}, {1}, {0}});
  expect_after(found, 80, {4, Row{1}}, 1e-12);
}

void scale(Row& row, double factor) {
  for (double& value : row) value *= factor;
}

TEST(Sgp, EqualsItsSequentialSimulation) {  // I8; SGP4: no mass is lost in it
  for (const std::int64_t late : {0, 1, 3})
    for (const int ranks : rank_counts) {
      const Problem problem = uneven(ranks, 37);
      const Outcome found = run(gossip("sgp", {{"late", late}}, problem, ranks, 9));
      Replicas all(problem, ranks);
      double w = 1;  // of every rank
      std::deque<std::pair<std::vector<Row>, double>> arriving;
      for (int step = 0, distance = 1; step < 9; ++step) {
        const std::vector<Row> gradients = all.gradients();
        for (Row& z : all.w) scale(z, w);
        apply(all, problem, step, gradients);
        if (ranks > 1) {
          for (Row& x : all.w) scale(x, 0.5);
          auto& sent = arriving.emplace_back(all.w, w /= 2).first;
          std::rotate(sent.rbegin(), sent.rbegin() + distance, sent.rend());
          distance = 2 * distance < ranks ? 2 * distance : 1;
        }
        if (std::ssize(arriving) > late) {
          for (int r = 0; r < ranks; ++r)
            all.w[r] = weighted({all.w[r], arriving.front().first[r]}, {1, 1});
          w += arriving.front().second;
          arriving.pop_front();
        }
        for (Row& x : all.w) scale(x, 1 / w);
        expect_after(found, step + 1, all.w, 1e-11);
      }
      expect_ends_with(found, mean(all.w), 1e-11);
    }
}

TEST(Sgp, ConservesTheMeanWithMessagesUnderWay) {  // SGP4
  const std::vector<Row> start = scattered(5);
  const Outcome found = run(gossip("sgp", {{"late", std::int64_t(2)}}, still(start), 5, 150));
  expect_after(found, 150, {5, mean(start)}, 1e-9);
}

TEST(Sgp, OnOneRankIsSerialBitForBit) {  // I15
  for (const std::int64_t late : {0, 2}) expect_serial_on_one_rank("sgp", {{"late", late}});
}

}  // namespace sgp_test
}  // namespace parajoule::method_tests

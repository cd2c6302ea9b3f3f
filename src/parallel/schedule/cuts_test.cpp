#include "parallel/schedule/cuts.h"

#include <algorithm>
#include <numeric>

#include <gmock/gmock.h>

#include "base/seed.h"

namespace parajoule::schedule {
namespace cuts_test {

TEST(BalancedCuts, AreAsGoodAsTheBestOfAll) {
  base::Stream stream{3};
  for (int trial = 0; trial < 200; ++trial) {
    std::vector<double> costs(3 + std::size_t(trial) % 7);
    for (double& cost : costs) cost = stream.uniform() * stream.uniform();
    const std::vector replicas{1 + trial % 3, 1, 1 + trial % 2};
    const auto slowest = [&](const std::vector<std::size_t>& cuts) {
      double most = 0;
      for (std::size_t stage = 0; stage < 3; ++stage)
        most =
            std::max(most, std::reduce(costs.data() + cuts[stage], costs.data() + cuts[stage + 1]) /
                               replicas[stage]);
      return most;
    };
    double best = 1e9;
    for (std::size_t first = 1; first < costs.size(); ++first)
      for (std::size_t second = first + 1; second < costs.size(); ++second)
        best = std::min(best, slowest({0, first, second, costs.size()}));
    EXPECT_NEAR(slowest(balanced_cuts(costs, replicas)), best, 1e-12);
  }
}

TEST(BalancedCuts, EvenOutTheStagesBesideASlowOne) {
  EXPECT_THAT(balanced_cuts(std::vector<double>{9, 1, 1, 1, 1}, std::vector{1, 1, 1}),
              testing::ElementsAre(0, 1, 3, 5));
}

}  // namespace cuts_test
}  // namespace parajoule::schedule

#include "analysis/predict/simulate/rounds.h"

#include <gtest/gtest.h>

#include "parallel/virtual_time/world.h"

namespace parajoule::simulate {
namespace rounds_test {

using base::Seconds;

TEST(Rounds, HaveTheirMiddleValueAsMedian) {
  EXPECT_EQ(median({7}), 7);
  EXPECT_EQ(median({9, 1, 2}), 2);
  EXPECT_EQ(median({10, 1, 2, 4}), 3);
}

/// What ranks in virtual time find, of which the second takes twice as long in each round.
std::vector<double> rates(Seconds once, Seconds length, int& acts) {
  virtual_time::World virtually(2, {});
  std::vector<double> found;
  virtually.run([&](comm::Communicator& world) {
    int round = 0;
    Rounds rounds{.count = 3, .length = length, .clock = [&] { return virtually.now(); }};
    rounds.run = [&](const std::function<void()>& act) {
      ++round;
      act();
    };
    const auto rates = per_second(world, rounds, [&] {
      if (world.rank() == 0) ++acts;
      virtually.spend(once * (1 + world.rank()) * std::max(1, round));
    });
    if (world.rank() == 0) found = rates;
    EXPECT_EQ(rates.size(), 3);
  });
  return found;
}

TEST(Rounds, TellHowOftenTheSlowestRankActs) {
  int acts = 0;
  const std::vector<double> found = rates(Seconds(0.005), Seconds(0.04), acts);
  ASSERT_EQ(found.size(), 3);
  EXPECT_NEAR(found[0], 100, 1e-6);
  EXPECT_NEAR(found[1], 50, 1e-6);
  EXPECT_NEAR(found[2], 100. / 3, 1e-6);
  EXPECT_EQ(acts, 2 + 3 * 4) << "to warm up, to see how long one takes, and four fill a round";
}

TEST(Rounds, ActAtLeastOnceHoweverShortTheyAre) {
  int acts = 0;
  EXPECT_NEAR(rates(Seconds(1), Seconds(0.001), acts).at(0), 0.5, 1e-9);
  EXPECT_EQ(acts, 2 + 3);
}

}  // namespace rounds_test
}  // namespace parajoule::simulate

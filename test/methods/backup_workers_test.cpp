// Backup workers: with none it is synchronous SGD in every world. What is dropped otherwise depends
// on time: in virtual time that is the same in every run, elsewhere only how many are taken is.
#include <cmath>

#include <gmock/gmock.h>

#include "every_method.h"
#include "served.h"

namespace parajoule::method_tests {
namespace backup_workers_test {

TEST(BackupWorkers, WithNoneIsSynchronousSgd) {
  constexpr int steps = 10;
  for (const int trainers : {1, 2, 3, 4, 5, 8}) {
    const Problem problem = uneven(trainers, 37);
    const Outcome found = run({.method = "backup_workers",
                               .settings = {{"backups", std::int64_t(0)}},
                               .problem = problem,
                               .ranks = trainers + 1,
                               .steps = steps,
                               .evaluate = true});
    Replicas all(problem, trainers);
    for (int step = 0; step < steps; ++step) {
      all.step_together(0.1);
      expect_after(found, step + 1, all.w);
    }
    expect_ends_with(found, all.w[0]);
  }
}

/// The gradient of each rank in each step has a parameter of its own, which tells how much it has
/// moved the weights.
TEST(BackupWorkers, TakesAsManyGradientsOfEachStepAsItWaitsFor) {
  constexpr int trainers = 5, steps = 12;
  std::vector<std::vector<Row>> gradients;
  const auto place = [](int step, int rank) {
    return std::size_t(step) * std::size_t(trainers) + std::size_t(rank);
  };
  for (int step = 0; step < steps; ++step) {
    auto& of_ranks = gradients.emplace_back();
    for (int rank = 0; rank < trainers; ++rank)
      of_ranks.emplace_back(place(steps, 0))[place(step, rank)] = 1;
  }
  Problem problem = Problem::given_gradients(gradients);
  problem.learning_rate = {1};
  problem.durations = {{0.0005}, {0.0001, 0.003, 0.0001}, {0.0002}, {0.0001}, {0.002}};
  for (const World& world : worlds())
    for (const std::int64_t backups : {0, 1, 2, 4}) {
      const Outcome found = run({.method = "backup_workers",
                                 .settings = {{"backups", backups}},
                                 .problem = problem,
                                 .ranks = trainers + 1,
                                 .steps = steps},
                                world);
      const auto wanted = trainers - int(backups);
      for (int step = 0; step < steps; ++step) {
        int taken = 0;
        for (int rank = 0; rank < trainers; ++rank) {
          const double moved = found.finished[0][place(step, rank)];
          if (moved == 0) continue;
          ++taken;
          EXPECT_NEAR(moved, -1.0 / wanted, 1e-14) << world.name;
        }
        EXPECT_EQ(taken, wanted) << world.name << ", step " << step;
      }
    }
}

TEST(BackupWorkers, RefusesToWaitForNobody) {
  const Case made{.method = "backup_workers", .problem = varied(1, 3), .ranks = 2};
  EXPECT_THAT(refusal(made), testing::HasSubstr("set ranks to at least 3"));
}

}  // namespace backup_workers_test
}  // namespace parajoule::method_tests

// EASGD in every world: replicas and a centre that pull each other closer.
#include <gtest/gtest.h>

#include "every_method.h"
#include "served.h"

namespace parajoule::method_tests {
namespace easgd_test {

TEST(Easgd, PullsReplicasAndCentreTowardsEachOther) {
  const int steps = 9;
  for (const int trainers : {1, 2, 3, 4, 7})
    for (const std::int64_t period : {1, 2, 4})
      for (const double pull : {0.0, 0.3}) {
        const std::int64_t servers = trainers == 3 ? 2 : 1;
        Problem problem = layered(uneven(trainers, 37));
        problem.learning_rate = {0.01, 0.02, 0.05};
        problem.events = one_by_one(trainers);
        problem.events.push_back({0});
        const Outcome found =
            run({.method = "easgd",
                 .settings = {{"servers", servers}, {"period", period}, {"pull", pull}},
                 .problem = problem,
                 .ranks = trainers + int(servers),
                 .steps = steps,
                 .evaluate = true});
        const double beta = pull == 0 ? 0.9 / trainers : pull;
        Replicas all(problem, trainers);
        Row centre = all.w[0];
        std::vector<int> taken(std::size_t(trainers), 0);
        for (const int rank : in_order(problem, std::vector(std::size_t(trainers), steps))) {
          const int step = taken[std::size_t(rank)]++;
          Row& own = all.w[std::size_t(rank)];
          if (has_samples(problem, rank, step))
            all.update(rank, all.gradient(rank), trace::entry(problem.learning_rate, step));
          for (std::size_t k = 0; (step + 1) % period == 0 && k < own.size(); ++k) {
            const double u = beta * (own[k] - centre[k]);
            own[k] -= u;
            centre[k] += u;
          }
          expect_near(found.after(step + 1, rank), own, 1e-13, "replica");
        }
        expect_ends_with(found, centre);
      }
}

TEST(Easgd, KeepsTheSumOfAllAndShrinksTheGap) {  // E3, without gradients
  constexpr double beta = 0.2;
  // Of one replica and the centre, which begin apart: the first rank that trains begins with the
  // server's weights, so another one moves the centre first.
  Problem problem = still({{0, 0}, {4, -2}});
  problem.events = {{1}, {0}};
  const Outcome found = run({.method = "easgd",
                             .settings = {{"period", std::int64_t(1)}, {"pull", beta}},
                             .problem = problem,
                             .ranks = 3,
                             .steps = 1});
  const Row& centre = found.finished[2];
  const Row& first = found.after(1, 0);
  const Row& second = found.after(1, 1);
  for (std::size_t k = 0; k < 2; ++k) {
    const double start = problem.start[1][k];
    EXPECT_NEAR(centre[k] + first[k] + second[k], start, 1e-12);
    // Replica 1 met the centre at 0, and replica 0 met it then.
    const double then = beta * start;
    EXPECT_NEAR(second[k] - then, (1 - 2 * beta) * start, 1e-12);
    EXPECT_NEAR(centre[k] - first[k], (1 - 2 * beta) * then, 1e-12);
  }
}

}  // namespace easgd_test
}  // namespace parajoule::method_tests

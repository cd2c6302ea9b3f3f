// ASP in every world, against a server and its ranks in plain numbers. The order of the steps is
// the problem's; of gradients of older weights there are then as many as the order makes.
#include <cmath>
#include <string>

#include <gtest/gtest.h>

#include "every_method.h"
#include "served.h"

namespace parajoule::method_tests {
namespace asp_test {

/// The weights of each rank after each of its steps, and of the server at the end.
struct Wanted {
  std::vector<std::vector<Row>> after;  ///< [rank][step]
  Row end;
};

/// w <- w - rate g for each push, with what is done about staleness.
Wanted simulated(const Problem& problem, const std::vector<int>& steps,
                 const std::string& staleness, double lambda) {
  const int trainers = int(steps.size());
  Centre server(problem);
  std::vector<Row> own(steps.size(), server.w);
  std::vector<int> seen(own.size()), taken(own.size());
  int updates = 0;
  Wanted wanted{.after = std::vector<std::vector<Row>>(own.size()), .end = {}};
  for (const int rank : in_order(problem, steps)) {
    const auto r = std::size_t(rank);
    const int step = taken[r]++;
    const double rate = trace::entry(problem.learning_rate, step);
    if (has_samples(problem, rank, step)) {
      Row gradient = quadratic_gradient(problem, rank, own[r]);
      double factor = weights_of(problem, trainers, step)[r];
      if (staleness == "scaled") factor = 1.0 / (1 + updates - seen[r]);
      for (std::size_t k = 0; staleness == "compensated" && k < gradient.size(); ++k)
        gradient[k] += lambda * gradient[k] * gradient[k] * (server.w[k] - own[r][k]);
      server.update(gradient, rate * factor);
      ++updates;
    }
    own[r] = server.w;
    seen[r] = updates;
    wanted.after[r].push_back(own[r]);
  }
  wanted.end = server.w;
  return wanted;
}

TEST(Asp, AppliesEachGradientAsItComes) {
  constexpr int steps = 9;
  for (const int trainers : {1, 2, 3, 4, 7})
    for (const std::string staleness : {"none", "scaled", "compensated"})
      for (const std::int64_t servers : {1, 2, 3}) {
        if (trainers + servers > 9) continue;
        SCOPED_TRACE(staleness + " with " + std::to_string(trainers));
        Problem problem = layered(uneven(trainers, 37));
        problem.learning_rate = {0.01, 0.02, 0.05};
        // The first rank is twice as quick as the others.
        problem.events = one_by_one(trainers);
        problem.events.insert(problem.events.begin(), {0});
        const Outcome found = run(
            {.method = "asp",
             .settings = {{"servers", servers}, {"staleness", staleness}, {"compensation", 0.5}},
             .problem = problem,
             .ranks = trainers + int(servers),
             .steps = steps,
             .evaluate = true});
        const Wanted wanted =
            simulated(problem, std::vector(std::size_t(trainers), int(steps)), staleness, 0.5);
        for (int rank = 0; rank < trainers; ++rank) {
          const auto& own = wanted.after[std::size_t(rank)];
          ASSERT_EQ(own.size(), std::size_t(steps));
          for (int step = 0; step < steps; ++step)
            expect_near(found.after(step + 1, rank), own[std::size_t(step)], 1e-13, "weights");
        }
        expect_ends_with(found, wanted.end);
      }
}

TEST(Asp, OfFourRanksInTurn) {  // L6
  Problem problem = toy4();
  problem.events = one_by_one(4);
  const Outcome found = run({.method = "asp", .problem = problem, .ranks = 5, .steps = 2});
  // The rate of a push is a quarter of 0.1.
  const double wanted[] = {0.025, -0.025, 0.125, 0.175, 0.199375, 0.150625, 0.29125, 0.32375};
  for (int push = 0; push < 8; ++push)
    EXPECT_NEAR(found.after(push + 1, 4)[0], wanted[push], 1e-12) << push;
}

TEST(Asp, GivesQuickRanksMoreSteps) {
  Problem problem = varied(3, 5);
  problem.momentum = 0.5;
  problem.events = {{0}, {1}, {0}, {2}};
  const std::vector<int> steps{6, 2, 4};
  const Outcome found = run({.method = "asp",
                             .settings = {{"speeds", std::vector<std::int64_t>{3, 1, 2}}},
                             .problem = problem,
                             .ranks = 4,
                             .steps = 6});
  const Wanted wanted = simulated(problem, steps, "none", 0);
  for (int rank = 0; rank < 3; ++rank)
    for (int step = 0; step < steps[std::size_t(rank)]; ++step)
      expect_near(found.after(step + 1, rank), wanted.after[std::size_t(rank)][std::size_t(step)],
                  1e-13, "weights");
  expect_near(found.finished[0], wanted.end, 1e-13, "the end");
  EXPECT_NE(refusal({.method = "asp",
                     .settings = {{"speeds", std::vector<std::int64_t>{2, 1}}},
                     .problem = problem,
                     .ranks = 4})
                .find("speeds = [2, 1]: needs 3 numbers"),
            std::string::npos);
}

TEST(Asp, WithOneRankThatTrainsIsSerial) {
  Problem problem = varied(1, 9);
  problem.momentum = 0.9;
  const Outcome serial =
      run({.method = "synchronous", .problem = problem, .ranks = 1, .steps = 12});
  for (const std::string staleness : {"none", "scaled", "compensated"}) {
    const Outcome found = run({.method = "asp",
                               .settings = {{"staleness", staleness}},
                               .problem = problem,
                               .ranks = 2,
                               .steps = 12});
    for (int step = 1; step <= 12; ++step)
      EXPECT_EQ(found.after(step, 0), serial.after(step, 0)) << staleness;
    EXPECT_EQ(found.finished[1], serial.finished[0]) << staleness;
  }
}

}  // namespace asp_test
}  // namespace parajoule::method_tests

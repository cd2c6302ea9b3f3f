// Items Un are of Kosson et al., Pn of SpikePipe. After `finish`, every stage has had one update
// for each step.
#include <gmock/gmock.h>

#include "networks.h"
#include "replicas.h"

namespace parajoule::method_tests {
namespace pipelined_backpropagation_test {

/// Each layer is a stage.
Case delayed(Problem problem, const std::string& compensation, std::int64_t steps, int ranks = 1) {
  return {"pipelined_backpropagation",
          {{"compensation", compensation}, {"cuts", std::string("all")}},
          std::move(problem),
          ranks,
          steps};
}

Problem single_weights(Problem problem, double momentum, double rate) {
  problem.shapes.assign(problem.start[0].size(), {1});
  problem.momentum = momentum;
  problem.learning_rate = {rate};
  return problem;
}

/// The first weight after a single gradient of 1, which reaches it 2 (stages - 1) steps late.
double impulse(std::size_t stages, double momentum, const char* compensation, std::int64_t steps) {
  const Problem once = Problem::given_gradients({{Row(stages, 1)}, {Row(stages, 0)}});
  return run(delayed(single_weights(once, momentum, 0.1), compensation, steps)).finished[0][0];
}

// U1 and U2. The first update is lr (a + b), and the second lr a mu.
TEST(PipelinedBackpropagation, SpikeCompensationMakesUpForTheMissedUpdates) {
  EXPECT_NEAR(impulse(6, 0.99, "spike", 1), -0.1 * (0.904382 + 9.561792), 1e-7);
  EXPECT_NEAR(impulse(6, 0.99, "spike", 2), -0.1 * (1.99 * 0.904382 + 9.561792), 1e-7);
  for (int steps = 1; steps <= 5; ++steps) {
    EXPECT_NEAR(impulse(3, 0.9, "spike", steps), std::pow(0.9, steps + 4) - 1, 1e-15);
    EXPECT_NEAR(impulse(3, 0.9, "none", steps), std::pow(0.9, steps) - 1, 1e-15);
  }
}

// U3
TEST(PipelinedBackpropagation, FollowsTheRecursionOnAQuadratic) {
  Problem problem = single_weights(Problem::quadratic({{1, 1, 1}}, {{0, 0, 0}}), 0.9, 0.01);
  problem.start = {{1, 1, 1}};
  const auto expect = [&](const char* compensation, double w10, double w20, double w400) {
    const Outcome found = run(delayed(problem, compensation, 400));
    EXPECT_NEAR(found.after(10, 0)[2], 0.621079112, 1e-9);
    EXPECT_NEAR(found.after(10 + 4, 0)[0], w10, 1e-9) << compensation;
    EXPECT_NEAR(found.after(20 + 4, 0)[0], w20, 1e-9) << compensation;
    EXPECT_NEAR(std::abs(found.finished[0][0]) / w400, 1, 0.04) << compensation;
  };
  expect("none", 0.592150254, -0.033302812, 7.1e-6);
  expect("spike", 0.419211418, -0.069783771, 1.6e-9);
  expect("prediction", 0.603591254, 0.089391330, 6.0e-11);
  expect("both", 0.444798882, 0.079686441, 2.4e-19);
}

// U4. The problem's loss lacks the factor 1/2, so the rate is halved.
TEST(PipelinedBackpropagation, GivesTheTracesOfTwoRanks) {
  Problem problem = Problem::linear_network({{{1, 1}, {1, 1}}, {{Row{1}}, {}}, {{Row{1}}, {}}});
  problem.start = {{0.5, 0.5}};
  problem.momentum = 0.9;
  problem.learning_rate = {0.05};
  const auto expect = [&](const char* compensation, const Row& first, const Row& second) {
    for (std::size_t i = 0; i < 5; ++i)
      expect_near(run(delayed(problem, compensation, int(i) + 1, 2)).finished[0],
                  {first[i], second[i]}, 1e-9, compensation);
  };
  expect("none", {0.5375, 0.610554687, 0.718613354, 0.859672771, 1.027568099},
         {0.5375, 0.6078125, 0.705898437, 0.827531934, 0.967209061});
  expect("spike", {0.601625, 0.735478203, 0.903393675, 1.092225107, 1.280422478},
         {0.5375, 0.6078125, 0.705898437, 0.828788101, 0.968105134});
  expect("prediction", {0.5375, 0.610554687, 0.718613354, 0.855935577, 1.010425956},
         {0.5375, 0.6078125, 0.705898437, 0.828943560, 0.967890201});
}

// U5 and P3. With gradients of -1, a weight counts its updates.
TEST(PipelinedBackpropagation, DelaysAStageByTwiceTheStagesAfterIt) {
  for (std::size_t stages = 2; stages <= 8; ++stages) {
    const Problem counting = Problem::given_gradients({{Row(stages, -1), Row(stages, -1)}});
    const Outcome found = run(delayed(single_weights(counting, 0, 1), "none", 16, 2));
    for (std::size_t stage = 0; stage < stages; ++stage)
      EXPECT_EQ(16 - found.after(16, 0)[stage], 2 * (stages - 1 - stage));
    EXPECT_EQ(found.finished[0], Row(stages, 16));
  }
}

// U5
TEST(PipelinedBackpropagation, IsSgdWithOneStageAndPredictsAlikeInBothForms) {
  expect_serial_on_one_rank("pipelined_backpropagation", {});
  Case made = delayed(network({3, 4, 5, 2}, {2, 1}), "prediction", 12, 2);
  const Outcome by_velocity = run(made);
  made.settings["prediction"] = std::string("weights");
  expect_near(run(made).finished[0], by_velocity.finished[0], 1e-14, "weights");
}

TEST(PipelinedBackpropagation, DoesNotDependOnTheRanks) {
  const auto on = [](const std::vector<int>& rows) {
    Case made = delayed(network({3, 4, 5, 3, 4, 2}, rows), "both", 24, int(rows.size()));
    made.resume_after = 11;
    return run(made).finished[0];
  };
  EXPECT_EQ(on({3, 0}), on({3}));
  EXPECT_EQ(on({1, 0, 1, 0, 1}), on({3}));
}

}  // namespace pipelined_backpropagation_test
}  // namespace parajoule::method_tests

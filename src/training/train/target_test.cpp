// Evaluations within epochs, and runs that end at a target.

#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "training/testing/small_run.h"

namespace parajoule::train {
namespace target_test {

std::vector<std::string> sets_in(const std::vector<store::Epoch>& rows) {
  std::vector<std::string> sets;
  for (const store::Epoch& row : rows)
    if (row.metric == "loss") sets.push_back(row.set);
  return sets;
}

TEST_F(Train, EvaluatesWithinEpochsWithoutChangingTheWeights) {
  // Epochs have five steps, so the evaluations follow steps 2, 4, 5, 6, 8 and 10.
  const std::vector<std::string> expected = {"interim", "interim", "validation",
                                             "interim", "interim", "validation"};
  for (const char* method : {"local_sgd", "pipe_sgd", "bsp"}) {
    experiment::Experiment made = experiment(method);
    made.data = small_pictures();
    made.method = choice(methods::method(method));
    made.epochs = 2;
    const Result plain = run(made, 3);
    made.folder += "-often";
    made.evaluate_every_steps = 2;
    made.checkpoint_every_steps = 3;
    const Result often = run(made, 3);
    EXPECT_EQ(sets_in(often.metrics), expected) << method;
    ASSERT_FALSE(plain.weights.empty()) << method;
    EXPECT_EQ(largest_difference(plain.weights, often.weights), 0) << method;
  }
}

TEST_F(Train, EndsAtTheFirstEvaluationThatReachesATarget) {
  experiment::Experiment made = experiment("never");
  made.data = small_pictures();
  made.method = choice(methods::method("bsp"));
  made.epochs = 2;
  made.target_loss = 0;
  EXPECT_EQ(run(made, 3).outcome.steps, 10);

  made.folder += "-after-an-epoch";
  made.target_error = 100;
  EXPECT_EQ(run(made, 3).outcome.steps, 5);

  made.folder += "-within";
  made.target_error.reset();
  made.target_loss = 1000;
  made.evaluate_every_steps = 2;
  const Result early = run(made, 3);
  EXPECT_EQ(early.outcome.steps, 2);
  EXPECT_FALSE(early.outcome.stopped);
  EXPECT_EQ(sets_in(early.metrics), std::vector<std::string>{"validation"});
  const auto settings = store::Reader(early.outcome.record).rows<store::Setting>();
  EXPECT_EQ(std::ranges::count(settings, "rank.2.sent_bytes", &store::Setting::key), 1);
  EXPECT_EQ(std::ranges::count(settings, "rank.1.sent_bytes", &store::Setting::key), 0);
}

TEST_F(Train, ReachesATargetButForRoundingAndReportsThatEvaluationAsTheLast) {
  struct Ends final : Reporter {
    std::vector<bool> seen;
    void evaluated(const EvaluatedAt& at, const std::vector<Metric>&) override {
      seen.push_back(at.ends_run);
    }
  } ends;
  experiment::Experiment made = experiment("plain");
  made.data = small_pictures();
  made.epochs = 2;
  made.evaluate_every_steps = 2;
  std::vector<store::Epoch> losses = run(made, 1).metrics;
  std::erase_if(losses, [](const store::Epoch& row) { return row.metric != "loss"; });
  made.folder += "-target";
  made.target_loss = std::nextafter(losses.at(1).numerator / losses.at(1).denominator, 0.0);
  comm::Threads(1).run(
      [&](comm::Communicator& world) { train::run(made, world, ends, [] { return false; }); });
  EXPECT_EQ(ends.seen, (std::vector{false, true}));
}

}  // namespace target_test
}  // namespace parajoule::train

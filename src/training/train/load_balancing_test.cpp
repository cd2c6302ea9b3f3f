// Runs whose ranks draw their batches from a common budget.

#include <cstdlib>

#include <gmock/gmock.h>

#include "base/error.h"
#include "parallel/methods/batch_budget.h"
#include "training/testing/small_run.h"

namespace parajoule::train {
namespace load_balancing_test {

class LoadBalancing : public Train {
 protected:
  ~LoadBalancing() override { unsetenv("PARAJOULE_FAULT"); }

  /// Two epochs of 13 steps. The weights stay as they are, so a loss identifies its samples.
  experiment::Experiment balanced(std::string_view method, const Given& given = {}) const {
    experiment::Experiment made = experiment(method);
    made.method = choice(methods::method(method), given);
    made.load_balancing = experiment::LoadBalancing::dynamic;
    made.data = small_pictures();
    made.global_batch_size = 20;
    made.learning_rate = 0;
    made.epochs = 2;
    made.steps.reset();
    return made;
  }

  static experiment::Experiment fixed(experiment::Experiment made) {
    made.load_balancing = experiment::LoadBalancing::fixed;
    made.folder += "-fixed";
    return made;
  }

  static std::vector<double> losses_by_step(const std::vector<store::Step>& rows) {
    std::vector<double> sums(26);
    for (const store::Step& row : rows)
      sums.at(std::size_t(row.step)) += row.loss * double(row.samples);
    return sums;
  }

  auto has_the_losses_of_fixed_shares() const {
    return testing::Pointwise(testing::DoubleNear(1e-9),
                              losses_by_step(run(fixed(balanced("synchronous")), 1).steps));
  }
};

TEST_F(LoadBalancing, EveryMethodTrainsOnEachSampleOnce) {
  const auto is_right = has_the_losses_of_fixed_shares();
  setenv("PARAJOULE_FAULT", "rank=0 kind=lag_forward seconds=0.003", 1);
  int tried = 0;
  for (const methods::Entry& method : methods::methods()) {
    SCOPED_TRACE(method.name);
    Given given;
    if (method.name.starts_with("gossip")) given["mode"] = std::string("free");
    const methods::Traits traits = method.traits(choice(method, given).settings);
    if (!allows_load_balancing(traits)) continue;
    experiment::Experiment made = balanced(method.name, given);
    made.evaluate_every_steps = 11;
    EXPECT_THAT(losses_by_step(run(made, 3 + traits.parameter_servers).steps), is_right);
    ++tried;
  }
  EXPECT_EQ(tried, 8);
}

TEST_F(LoadBalancing, AStoppedRunResumesOnOtherRanks) {
  experiment::Experiment made = balanced("asp");
  made.checkpoint_every_steps = 5;
  const Result first =
      run(made, 4, [&] { return train::weights_in(made.folder, Wanted::last).has_value(); });
  ASSERT_TRUE(first.outcome.stopped);
  EXPECT_EQ(first.outcome.steps, 6);
  std::vector<store::Step> rows = run(made, 3).steps;
  rows.insert(rows.end(), first.steps.begin(), first.steps.end());
  EXPECT_THAT(losses_by_step(rows), has_the_losses_of_fixed_shares());
}

TEST_F(LoadBalancing, OneRankFollowsTheScheduleAsWithAFixedShare) {
  experiment::Experiment made = balanced("adpsgd");
  made.learning_rate = 0.1;
  made.schedule = choice(optimize::schedule("cosine"));
  made.steps = 20;
  const Result result = run(made, 1);
  EXPECT_EQ(result.steps.size(), 20U);
  ASSERT_FALSE(result.weights.empty());
  EXPECT_TRUE(result.weights == run(fixed(made), 1).weights);
}

TEST_F(LoadBalancing, TheOthersFinishIfALossIsNotANumber) {
  setenv("PARAJOULE_FAULT", "rank=2 step=1000 kind=nan; rank=1 step=0 kind=nan", 1);
  EXPECT_THAT([&] { run(balanced("adpsgd"), 3); },
              testing::ThrowsMessage<base::Error>(testing::HasSubstr("other ranks have finished")));
}

}  // namespace load_balancing_test
}  // namespace parajoule::train

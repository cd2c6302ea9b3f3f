// Runs with one rank that is always slow.

#include <cstdlib>

#include <gmock/gmock.h>

#include "base/error.h"
#include "training/testing/small_run.h"

namespace parajoule::train {
namespace speeds_test {

class Speeds : public Train {
 protected:
  ~Speeds() override { unsetenv("PARAJOULE_FAULT"); }

  static void slow_down(int rank) {
    const std::string fault = "kind=lag_forward seconds=0.02 rank=" + std::to_string(rank);
    setenv("PARAJOULE_FAULT", fault.c_str(), 1);
  }

  /// One epoch of 250 samples.
  experiment::Experiment measuring(const char* method, Given given = {}) const {
    experiment::Experiment made = experiment(method);
    given["speeds"] = std::string("auto");
    made.method = choice(methods::method(method), given);
    made.data = small_pictures();
    made.global_batch_size = 6;
    made.epochs = 1;
    made.steps.reset();
    return made;
  }

  static std::vector<double> speeds_in(const Result& result) {
    const store::Reader record(result.outcome.record);
    std::vector<double> speeds;
    while (const auto speed = record.setting("speed." + std::to_string(speeds.size())))
      speeds.push_back(std::stod(*speed));
    return speeds;
  }

  static void expect_shared_by(const std::vector<double>& speeds,
                               const std::vector<store::Step>& steps) {
    ASSERT_EQ(speeds.size(), 2U);
    EXPECT_LE(speeds[1], 3 / 0.02) << "it sleeps in each batch of 3";
    std::vector<double> samples(2);
    for (const store::Step& step : steps)
      samples.at(std::size_t(step.rank)) += double(step.samples);
    EXPECT_EQ(samples[0] + samples[1], 250);
    EXPECT_NEAR(samples[1], 250 * speeds[1] / (speeds[0] + speeds[1]), 6);
  }
};

TEST_F(Speeds, EveryMethodSharesTheSamplesAsMeasured) {
  slow_down(1);
  int tried = 0;
  for (const methods::Entry& method : methods::methods()) {
    const base::Settings usual = method.defaults();
    if (!usual.entries().contains("speeds")) continue;
    const std::string name(method.name);
    SCOPED_TRACE(name);
    Given given;
    if (name.starts_with("gossip")) given["mode"] = std::string("free");
    if (name == "prague") given["group_size"] = std::int64_t(2);
    const Result result =
        run(measuring(name.c_str(), given), 2 + method.traits(usual).parameter_servers);
    expect_shared_by(speeds_in(result), result.steps);
    ++tried;
  }
  EXPECT_GE(tried, 6);
}

TEST_F(Speeds, AResumedRunKeepsItsSharesAndItsRanks) {
  experiment::Experiment made = measuring("asp");
  made.checkpoint_every_steps = 10;
  slow_down(1);
  const Result first =
      run(made, 3, [&] { return train::weights_in(made.folder, Wanted::last).has_value(); });
  ASSERT_TRUE(first.outcome.stopped);
  unsetenv("PARAJOULE_FAULT");
  EXPECT_THAT([&] { run(made, 4); },
              testing::ThrowsMessage<base::Error>(testing::HasSubstr("start with 3 ranks")));
  Result second = run(made, 3);
  ASSERT_FALSE(second.steps.empty());
  EXPECT_EQ(speeds_in(second), speeds_in(first));
  second.steps.insert(second.steps.end(), first.steps.begin(), first.steps.end());
  expect_shared_by(speeds_in(first), second.steps);
}

TEST_F(Speeds, MeasuringChangesNeitherWeightsNorRunningStatistics) {
  experiment::Experiment made = measuring("adpsgd");
  made.model = choice(nn::model("resnet20"));
  made.steps = 2;
  const Result measured = run(made, 1);
  ASSERT_EQ(speeds_in(measured).size(), 1U);
  EXPECT_THAT([&] { run(made, 2); },
              testing::ThrowsMessage<base::Error>(testing::HasSubstr("start with ranks = 1")));
  made.folder += "-plain";
  made.method = choice(methods::method("adpsgd"));
  ASSERT_FALSE(measured.weights.empty());
  EXPECT_TRUE(run(made, 1).weights == measured.weights);
}

TEST_F(Speeds, EachGradientOfBackupWorkersIsAppliedOrRecordedAsDropped) {
  experiment::Experiment made = experiment("backup_workers");
  made.method = choice(methods::method("backup_workers"));
  made.data = small_pictures();
  made.steps = 4;
  slow_down(1);
  const Result result = run(made, 3);
  const store::Reader record(result.outcome.record);
  int dropped = 0;
  for (const char* key : {"staleness.0.dropped", "staleness.1.dropped"})
    dropped += std::stoi(record.setting(key).value_or("missing"));
  EXPECT_GE(dropped, 1) << "both ranks compute the first step";
  EXPECT_EQ(std::ranges::count(result.steps, 30, &store::Step::samples), 4 + dropped);
}

}  // namespace speeds_test
}  // namespace parajoule::train

#include "training/train/convolutions.h"

#include <array>

#include <gmock/gmock.h>

#include "training/testing/small_run.h"
#include "training/train/inference.h"
#include "training/train/memory_need.h"

namespace parajoule::train {
namespace convolutions_test {

using experiment::Experiment;
using testing::HasSubstr;
using testing::Not;

const std::vector<MemoryLimit> no_room{{"a test", MemoryLimit::Covers::all, 1e8}};

class ChosenConvolutions : public Train {
 protected:
  /// The net is wide enough for the estimate to prefer Winograd's algorithm in some layer.
  Experiment small(std::string_view name, const char* key = "estimated") const {
    Experiment made = experiment(name);
    made.model = choice(nn::model("resnet20"), {{"width", std::int64_t(16)}});
    made.data = small_pictures();
    made.precision = "float32";
    made.convolutions = key;
    made.global_batch_size = 32;
    made.steps = 5;
    return made;
  }

  /// Trains a step or two with the given limits on the last rank, and returns the recorded choice.
  static std::string leg(const Experiment& made, int ranks,
                         const std::vector<MemoryLimit>& limits = {}) {
    Outcome first;
    comm::Threads(ranks).run([&](comm::Communicator& world) {
      Reporter quiet;
      Hardware hardware;
      if (world.rank() == ranks - 1) hardware.memory = limits;
      const Outcome outcome = train::run(made, world, quiet, [] { return true; }, hardware);
      if (world.rank() == 0) first = outcome;
    });
    EXPECT_TRUE(first.stopped);
    return used(first);
  }

  static std::string used(const Outcome& outcome) {
    return store::Reader(outcome.record).setting("convolutions_used").value();
  }

  static fs::path newest(const Experiment& made) {
    return train::weights_in(made.folder, Wanted::last).value();
  }

  static void store_choice(const fs::path& file, const base::Archive& stored) {
    base::Archive all = read_archive(file).owning();
    EXPECT_EQ(
        std::erase_if(all.entries(),
                      [](const auto& entry) { return entry.first.starts_with("convolutions."); }),
        2U);
    all.nest("convolutions", stored);
    write_archive(file, all);
  }
};

TEST_F(ChosenConvolutions, ResumeBitForBitWhateverMemoryIsLeft) {
  for (const std::string method : {"synchronous", "zero"}) {
    Experiment whole = small("whole_" + method), parts = small("parts_" + method);
    whole.method = parts.method = choice(methods::method(method));
    const Result wanted = run(whole, 2);
    ASSERT_THAT(used(wanted.outcome), HasSubstr("=winograd"));
    leg(parts, 2);
    EXPECT_EQ(leg(parts, 2, no_room), used(wanted.outcome));
    EXPECT_TRUE(run(parts, 2).weights == wanted.weights) << method;
  }
}

TEST_F(ChosenConvolutions, FitTheRankWithLeastMemoryAndStayUntilTheKeyChanges) {
  Experiment made = small("tight");
  made.steps.reset();
  made.epochs = 2;
  const std::string tight = leg(made, 2, no_room);
  EXPECT_THAT(tight, Not(HasSubstr("=winograd")));
  EXPECT_EQ(leg(made, 1), tight);
  made.convolutions = "libtorch";
  leg(made, 1);
  made.convolutions = "estimated";
  EXPECT_THAT(leg(made, 1), HasSubstr("=winograd"));
}

TEST_F(ChosenConvolutions, AreMeasuredBesideAServerWithoutChangingTheTraining) {
  std::vector<Result> results;
  for (const char* key : {"measured", "libtorch"}) {
    Experiment made = small(key, key);
    made.method = choice(methods::method("bsp"));
    made.precision = "float64";
    made.steps = 1;
    run(made, 3);
    const Weights weights = read_weights(newest(made));
    EXPECT_EQ(weights.convolutions.text("key"), key);
    const base::Archive values = weights.values.owning();
    results.emplace_back().weights.insert(values.entries().begin(), values.entries().end());
  }
  EXPECT_LT(largest_difference(results[0].weights, results[1].weights), 1e-9);
}

TEST_F(ChosenConvolutions, AreMeasuredAtTheNextStartIfAStopInterruptsTheTiming) {
  const Experiment made = small("stopped", "measured");
  EXPECT_EQ(leg(made, 2), leg(small("estimated"), 2));
  EXPECT_EQ(read_weights(newest(made)).convolutions.text("key"), "estimated");
  run(made, 2);
  EXPECT_EQ(read_weights(newest(made)).convolutions.text("key"), "measured");
}

TEST(RestoredConvolutions, NeedOneNameForEachLayer) {
  base::Archive stored;
  stored.put("algorithms", std::string_view("gemm libtorch"));
  EXPECT_EQ(restored_convolutions(nn::Convolutions(2), stored).front().algorithm->name, "gemm");
  for (const std::size_t layers : {1U, 3U})
    EXPECT_THROW(restored_convolutions(nn::Convolutions(layers), stored), base::Error);
}

TEST_F(ChosenConvolutions, AreRescuedAndHandedOver) {
  const Experiment made = small("lost");
  comm::Threads(1).run([&](comm::Communicator& world) {
    Job job(made, world), rescued(made, world), next(made, world);
    job.model.convolutions.put("key", std::string_view("measured"));
    Position position;
    Checkpoints::Restored restored;
    restored.checkpoint = gather_alone(job, position);
    take_up(rescued, position, restored);
    take_up(next, position, state_to_hand_over(job, position));
    EXPECT_EQ(rescued.model.convolutions.text("key"), "measured");
    EXPECT_EQ(next.model.convolutions.text("key"), "measured");
  });
}

TEST_F(ChosenConvolutions, AreEvaluatedAsStoredUnlessTheKeyForcesLibtorch) {
  Experiment made = small("best");
  made.keep_best = true;
  const store::Epoch recorded = run(made, 1).metrics.front();
  const fs::path best = fs::path(made.folder) / "best.ckpt";
  const auto loss = [&] {
    return evaluate({made, best, [](const std::string&) {}}).metrics.front().value;
  };
  EXPECT_DOUBLE_EQ(loss(), recorded.numerator / recorded.denominator);
  base::Archive unknown;
  unknown.put("algorithms", std::string_view("fft"));
  store_choice(best, unknown);
  EXPECT_THAT(loss,
              testing::ThrowsMessage<base::Error>(HasSubstr("conv1 with the algorithm 'fft'")));
  made.convolutions = "libtorch";
  EXPECT_NEAR(loss() * recorded.denominator / recorded.numerator, 1, 1e-3);
}

TEST_F(ChosenConvolutions, CountInTheMemoryEstimateWithTheBatchOfOnePass) {
  Experiment made = small("plan");
  const auto data = open_data(made, data::Split::training);
  const auto plan = [&] { return MemoryPlan(made, make_net(made.model, *data), *data, 40); };
  EXPECT_THAT(plan().text(), HasSubstr("workspace"));
  MemoryPlan tight = plan();
  tight.require_fit(no_room, 1);
  EXPECT_THAT(tight.text(), Not(HasSubstr("workspace")));
  made.convolutions = "libtorch";
  EXPECT_THAT(plan().text(), Not(HasSubstr("workspace")));
  made.method = choice(methods::method("pipeline"), {{"microbatches", std::int64_t(3)}});
  EXPECT_EQ(plan().batch_of_pass(), 11);
}

TEST(AgreedTime, IsTheSlowestRanksBestAfterAWarmUp) {
  const std::array<std::array<double, 4>, 2> times{{{1, 9, 3, 8}, {1, 6, 7, 5}}};
  comm::Threads(2).run([&](comm::Communicator& world) {
    base::Seconds now{0};
    std::size_t passes = 0;
    const auto pass = [&] { now += base::Seconds(times[std::size_t(world.rank())].at(passes++)); };
    EXPECT_EQ(agreed_time(world, pass, [&] { return now; }).count(), 5);
  });
}

}  // namespace convolutions_test
}  // namespace parajoule::train

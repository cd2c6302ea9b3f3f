// Whole runs, small: ranks are threads, the data are real.
#include "training/train/train.h"

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <map>
#include <numeric>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "training/testing/small_run.h"
#include "training/train/job.h"

namespace parajoule::train {
namespace train_test {

TEST_F(Train, RanksAgreeWithOneRankAtEqualGlobalBatch) {
  experiment::Experiment made = experiment("one");
  made.steps = 50;
  const Result alone = run(made, 1);
  EXPECT_LT(alone.metrics.front().numerator / alone.metrics.front().denominator, 2.0);
  for (int ranks : {2, 4}) {
    made.folder = (folder_ / std::to_string(ranks)).string();
    const Result together = run(made, ranks);
    EXPECT_LT(largest_difference(alone.weights, together.weights), 1e-10) << ranks;
    EXPECT_EQ(together.steps.size(), 50u * ranks);
  }
}

// Chance is drawn for the sample: never twice the same for two workers, nor other for another one.
TEST_F(Train, PicturesChangedByChanceAreTheSameForAnyNumberOfRanksAndLoaderThreads) {
  experiment::Experiment made = experiment("still");
  const Result still = run(made, 1);
  made.data = choice(data::kind("fashion_mnist"), {{"flip", true}, {"random_crop", 3}});
  const auto changed = [&](int ranks, int threads) {
    made.folder = (folder_ / fmt::format("{} ranks {} threads", ranks, threads)).string();
    made.loader_threads = threads;
    return run(made, ranks).weights;
  };
  const auto alone = changed(1, 1);
  EXPECT_GT(largest_difference(alone, still.weights), 1e-3);
  EXPECT_EQ(largest_difference(alone, changed(1, 3)), 0);
  EXPECT_LT(largest_difference(alone, changed(2, 1)), 1e-10);
  EXPECT_LT(largest_difference(alone, changed(3, 2)), 1e-10);
}

/// The samples of each of three epochs in the order in which the ranks read them: the first rank's
/// part of a step, the second's, and so on.
using Orders = std::vector<std::vector<std::int64_t>>;

Orders orders(const experiment::Experiment& made, int ranks) {
  std::vector<std::map<std::int64_t, std::vector<std::int64_t>>> parts(3 * std::size_t(ranks));
  comm::Threads(ranks).run([&](comm::Communicator& world) {
    Job job(made, world);
    std::int64_t before = 0;
    for (int epoch = 0; epoch < 3; ++epoch) {
      const data::Shards shards = job.shards(epoch, before);
      job.begin_epoch(shards, epoch, 0);
      for (std::int64_t step = 0; step < shards.steps(); ++step) {
        const auto indices = job.batches.take().indices;
        parts[std::size_t(epoch * ranks + world.rank())][step] = {indices.begin(), indices.end()};
      }
      before += shards.steps();
    }
  });
  Orders orders(3);
  for (std::size_t epoch = 0; epoch < 3; ++epoch)
    for (const auto& [step, unused] : parts[epoch * std::size_t(ranks)])
      for (std::size_t rank = 0; rank < std::size_t(ranks); ++rank) {
        const auto& part = parts[epoch * std::size_t(ranks) + rank][step];
        orders[epoch].insert(orders[epoch].end(), part.begin(), part.end());
      }
  return orders;
}

TEST_F(Train, EveryEpochIsAnotherOrderOfAllSamplesAndTheSeedRepeatsIt) {
  experiment::Experiment made = experiment("orders");
  made.data = small_pictures();
  const Orders alone = orders(made, 1);
  std::vector<std::int64_t> all(250);
  std::iota(all.begin(), all.end(), 0);
  for (std::vector<std::int64_t> epoch : alone) {
    std::ranges::sort(epoch);
    EXPECT_EQ(epoch, all);
  }
  EXPECT_NE(alone[0], alone[1]);
  EXPECT_NE(alone[0], alone[2]);
  EXPECT_NE(alone[1], alone[2]);
  for (const int ranks : {1, 2, 3, 7}) EXPECT_EQ(orders(made, ranks), alone) << ranks;
  made.seed += 1;
  EXPECT_NE(orders(made, 3)[0], alone[0]);
}

TEST_F(Train, ErrorIsTheSameToTheLastDigitForAnyNumberOfRanks) {
  experiment::Experiment made = experiment("stopped");
  const Result stopped = run(made, 2, [] { return true; });
  ASSERT_TRUE(stopped.outcome.stopped);
  made.steps = stopped.outcome.steps;  // nothing is left but the evaluation
  std::vector<std::vector<store::Epoch>> metrics;
  for (int ranks : {1, 2, 3, 7}) {
    experiment::Experiment again = made;
    again.folder = (folder_ / ("again" + std::to_string(ranks))).string();
    fs::copy(made.folder, again.folder);
    const Result evaluated = run(again, ranks);
    EXPECT_TRUE(evaluated.steps.empty());
    metrics.push_back(evaluated.metrics);
  }
  ASSERT_EQ(metrics[0].size(), 3u);
  for (const auto& other : metrics) {
    for (std::size_t i = 0; i < 3; ++i) {
      EXPECT_EQ(other[i].metric, metrics[0][i].metric);
      EXPECT_EQ(other[i].numerator, metrics[0][i].numerator);
      EXPECT_EQ(other[i].denominator, 10000);
    }
  }
}

TEST_F(Train, EndsWhenALossIsNoNumber) {
  experiment::Experiment made = experiment("diverging");
  made.learning_rate = 1e200;
  try {
    run(made, 2);
    FAIL();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::not_a_number);
    EXPECT_NE(std::string(error.what()).find("the loss is not a number in step"),
              std::string::npos);
  }
}

TEST_F(Train, CountsTheStepOfALossThatIsNoNumberAsTheLivePartDoes) {
  struct Last final : Reporter {
    void live(const LiveState& state) override { step = state.step; }
    std::int64_t step = 0;
  } last;
  setenv("PARAJOULE_FAULT", "rank=0 step=4 kind=nan", 1);  // from 0: the fifth
  std::string told;
  try {
    comm::Threads(1).run([&](comm::Communicator& world) {
      train::run(experiment("lost"), world, last, [] { return false; });
    });
  } catch (const base::Error& error) {
    told = error.what();
  }
  unsetenv("PARAJOULE_FAULT");
  EXPECT_EQ(last.step, 5);
  EXPECT_NE(told.find("not a number in step 5 "), std::string::npos) << told;
}

TEST_F(Train, EvaluatesTheStatisticsAndViewsThatWereAskedFor) {
  experiment::Experiment made = experiment("study");
  made.data = choice(data::kind("fashion_mnist"), {{"flip", true}});
  made.model = choice(nn::model("resnet20"), {{"width", std::int64_t(2)}});
  made.precision = "float32";
  made.steps = 3;
  const auto trained = [&](experiment::Buffers buffers, bool augmented) {
    made.folder =
        (folder_ / (made.method.name + std::to_string(2 * int(buffers) + augmented))).string();
    made.buffers = buffers;
    made.augment_validation = augmented;
    return run(made, 2);
  };
  const auto loss = [&](experiment::Buffers buffers, bool augmented) {
    return trained(buffers, augmented).metrics.front().numerator;
  };
  const double usual = loss(experiment::Buffers::mean, false);
  EXPECT_NE(loss(experiment::Buffers::first, false), usual);
  EXPECT_NE(loss(experiment::Buffers::mean, true), usual);
  // A method that evaluates the mean of its replicas has no say in it.
  made.method = choice(methods::method("local_sgd"));
  const Result first = trained(experiment::Buffers::first, false);
  const Result mean = trained(experiment::Buffers::mean, false);
  EXPECT_NE(first.metrics.front().numerator, mean.metrics.front().numerator);
  EXPECT_TRUE(std::ranges::any_of(first.weights, [&](const auto& entry) {
    return entry.second.bytes != mean.weights.at(entry.first).bytes;
  })) << "the last checkpoint";
}

/// Trains until the run is stopped, and then one step more at another rate.
class TrainOneStepMore : public Train {
 protected:
  experiment::Experiment stopped() const {
    experiment::Experiment made = experiment("diverging");
    const Result first = run(made, 2, [] { return true; });
    EXPECT_TRUE(first.outcome.stopped);
    made.steps = first.outcome.steps + 1;
    return made;
  }

  static std::vector<std::string> checkpoints_in(const fs::path& folder) {
    std::vector<std::string> files;
    for (const auto& entry : fs::directory_iterator(folder))
      if (entry.path().filename() != "records") files.push_back(entry.path());
    std::sort(files.begin(), files.end());
    return files;
  }

  void expect_no_number(
      const experiment::Experiment& made, const std::string& of_what,
      const AskedToStop& asked_to_stop = [] { return false; }) const {
    const auto before = checkpoints_in(made.folder);
    try {
      run(made, 2, asked_to_stop);
      ADD_FAILURE() << "it ended well";
    } catch (const base::Error& error) {
      EXPECT_EQ(error.fault, base::Fault::not_a_number);
      EXPECT_NE(std::string(error.what()).find(of_what), std::string::npos) << error.what();
    }
    EXPECT_EQ(checkpoints_in(made.folder), before) << "the last good checkpoint stays the newest";
  }
};

TEST_F(TrainOneStepMore, ALastUpdateThatDivergesIsSeenInTheEvaluation) {
  experiment::Experiment made = stopped();
  made.learning_rate = 1e200;
  expect_no_number(made, "the loss on the validation set is not a number after step");
}

TEST_F(TrainOneStepMore, WeightsThatAreNoNumbersAreNotKept) {
  experiment::Experiment made = stopped();
  made.learning_rate = 1e308;
  made.reference_batch_size = 1;  // the rate is sixty times as high: no number any more
  expect_no_number(made, "the weights are NaN or infinite after step", [] { return true; });
}

TEST_F(Train, SaysWhatComputes) {
  experiment::Experiment made = experiment("found");
  made.steps = 1;
  const store::Reader record(run(made, 1).outcome.record);
  for (const char* key : {"libtorch", "blas", "blas_kernel", "onednn"})
    EXPECT_NE(record.setting(key).value_or(""), "") << key;
}

}  // namespace train_test
}  // namespace parajoule::train

// What every method must do in real training, with ranks as threads: learn, stop, resume.

#include <algorithm>
#include <array>
#include <atomic>
#include <cmath>
#include <cstdlib>
#include <latch>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <gmock/gmock.h>

#include "base/error.h"
#include "training/testing/small_run.h"

namespace parajoule::train {
namespace methods_test {

class EveryMethod : public Train, public testing::WithParamInterface<std::string_view> {
 protected:
  static methods::Traits traits() {
    const methods::Entry& method = methods::method(GetParam());
    return method.traits(method.defaults());
  }
  /// `method` with an optimizer that it can work with.
  experiment::Experiment experiment_of(std::string_view name) const {
    const methods::Entry& method = methods::method(GetParam());
    experiment::Experiment made = experiment(name);
    made.method = choice(method);
    if (traits().stages) {
      made.model = choice(nn::model("mlp"), {{"hidden", std::vector<std::int64_t>{32, 32, 32}}});
      if (!traits().drains) made.method = choice(method, {{"microbatches", std::int64_t(2)}});
    }
    // Which gradients are dropped depends on time.
    if (method.name == "backup_workers")
      made.method = choice(method, {{"backups", std::int64_t(0)}});
    try {
      method.check_optimizer(method.defaults(), 0.9);
    } catch (const base::Error&) {
      made.optimizer = choice(optimize::optimizer("sgd"), {{"momentum", 0.0}});
    }
    return made;
  }
  /// Its twenty steps lie in one epoch of pictures that take no time to evaluate.
  experiment::Experiment quick(std::string_view name) const {
    experiment::Experiment made = experiment_of(name);
    made.data = small_pictures();
    made.global_batch_size = made.reference_batch_size = 12;
    return made;
  }
  /// So many that each run gives the same bits: where ranks do not wait for each other, one trains.
  static int reproducible() {
    if (traits().services) return 1;
    return traits().lead ? 2 : 3;
  }
  static int trainers(int ranks) {
    const methods::Entry& method = methods::method(GetParam());
    const base::Settings settings(method.name, method.options, {});
    const comm::Nodes one_node{std::vector<int>(std::size_t(ranks), 0)};
    int trainers = 0;
    for (int rank = 0; rank < ranks; ++rank)
      trainers += method.role(rank, ranks, one_node, settings).trains.has_value();
    return trainers;
  }
};

TEST_P(EveryMethod, ResumesBitForBitWithTheSameRanks) {
  const int ranks = reproducible();
  experiment::Experiment halves = quick("halves");
  halves.checkpoint_every_steps = 9;
  const Result with_checkpoints = run(halves, ranks);
  const Result uninterrupted = traits().drains ? with_checkpoints : run(quick("whole"), ranks);
  forget_the_end(halves, 21);
  const Result resumed = run(halves, ranks);
  EXPECT_EQ(resumed.steps.size(), 2u * std::size_t(trainers(ranks)));
  EXPECT_EQ(largest_difference(uninterrupted.weights, resumed.weights), 0);
}

TEST_P(EveryMethod, GoesOnFromWhatARankSavedWhenAnotherWasLost) {
  experiment::Experiment made = quick("lost");
  if (GetParam() == "biased_local_sgd")
    made.method = choice(methods::method(GetParam()), {{"slow_ranks", std::vector<std::int64_t>{1}},
                                                       {"slow_steps", std::int64_t(1)},
                                                       {"fast_steps", std::int64_t(3)}});
  made.evaluate_every_steps = 2;  // All ranks meet, so none falls far behind.
  if (methods::method(GetParam()).splits()) made.checkpoint_every_steps = 2;  // It has no rescue.
  int questions = 0;
  const auto fails = [&](int rank) {
    if (rank == 1 && ++questions == 18) throw base::Error(base::Fault::environment, "gone");
    return false;
  };
  ASSERT_THROW(run_asking(made, 3, fails), base::Error);
  const fs::path saved = train::weights_in(made.folder, Wanted::last).value();
  const std::int64_t steps = read_archive(saved).whole("position.steps");
  EXPECT_GT(steps, 0);
  const Result resumed = run(made, 3);
  EXPECT_EQ(std::ranges::count(resumed.steps, 0, &store::Step::rank),
            resumed.outcome.steps - steps);
  const methods::Entry& method = methods::method(GetParam());
  if (traits().drains || (!method.splits() && !traits().gradients_only)) return;
  EXPECT_EQ(largest_difference(run(quick("whole"), 3).weights, resumed.weights), 0);
}

TEST_P(EveryMethod, LearnsOverEpochs) {
  experiment::Experiment made = experiment_of("learns");
  made.data = small_pictures();
  made.epochs = 8;  // of five steps, the last of each with ten samples
  made.steps.reset();
  const Result result = run(made, 4);
  std::vector<double> losses;
  for (const store::Epoch& row : result.metrics)
    if (row.metric == "loss") losses.push_back(row.numerator / row.denominator);
  ASSERT_EQ(losses.size(), 8u);
  EXPECT_LT(losses.back(), 0.9 * losses.front());
  EXPECT_EQ(result.outcome.steps, 8 * 5);
}

// A signal may reach one process only; the others must not wait for it in the next sum.
TEST_P(EveryMethod, StopsAllRanksWhenOneIsAskedAndTakesEachStepOnce) {
  experiment::Experiment made = quick("asked");
  const Result stopped = run_asking(made, 3, [](int rank) { return rank == 1; });
  EXPECT_TRUE(stopped.outcome.stopped);
  ASSERT_GT(stopped.outcome.steps, 0);
  const Result resumed = run(made, 3);
  EXPECT_EQ(resumed.outcome.steps, 20);
  std::map<int, std::int64_t> next;
  for (const Result* part : {&stopped, &resumed})
    for (const store::Step& row : part->steps) EXPECT_EQ(row.step, next[row.rank]++);
  EXPECT_EQ(std::ssize(next), trainers(3));
  for (const auto& [rank, steps] : next) EXPECT_EQ(steps, 20) << rank;
}

TEST_P(EveryMethod, GoesOnWhereOnlyTheEvaluationOfAnEpochWasStillToCome) {
  const auto made = [&](std::string_view name) {
    experiment::Experiment made = experiment_of(name);
    made.data = small_pictures();
    made.epochs = 2;  // of five steps
    made.steps.reset();
    return made;
  };
  const int ranks = reproducible();
  const Result whole = run(made("unasked"), ranks);
  std::array<int, 3> steps{};
  std::atomic<int> done = 0;
  const Result stopped = run_asking(made("asked"), ranks, [&](int rank) {
    return ++steps.at(std::size_t(rank)) == 5 && ++done == trainers(ranks);
  });
  ASSERT_TRUE(stopped.outcome.stopped);
  ASSERT_EQ(stopped.outcome.steps, 5);
  const Result resumed = run(made("asked"), ranks);
  EXPECT_EQ(resumed.outcome.steps, 10);
  EXPECT_EQ(largest_difference(whole.weights, resumed.weights), 0);
}

TEST_P(EveryMethod, ALastBatchSmallerThanTheRanksIsTakenByAll) {
  experiment::Experiment made = experiment_of("short");
  made.data = small_pictures();
  const auto training = std::size_t(trainers(4));
  made.global_batch_size = made.reference_batch_size = 83;  // leaves one sample for all ranks
  made.steps.reset();
  const Result result = run(made, 4);
  ASSERT_EQ(result.steps.size(), 4u * training);
  std::size_t samples = 0, none = 0;
  for (const store::Step& step : result.steps) {
    samples += std::size_t(step.samples);
    none += step.samples == 0;
    EXPECT_EQ(std::isnan(step.loss), step.samples == 0);
  }
  EXPECT_EQ(samples, 250u);
  EXPECT_EQ(none, (traits().stages ? 4 : 1) * (training - 1));
}

TEST_P(EveryMethod, GoesOnWithAnotherNumberOfRanks) {
  const methods::Entry& method = methods::method(GetParam());
  const bool alone = method.traits(method.defaults()).serving == methods::Serving::none;
  for (const int before : {alone ? 1 : 2, 4}) {
    experiment::Experiment made = experiment_of("from " + std::to_string(before));
    made.data = small_pictures();
    made.epochs = 2;  // of five steps
    made.steps.reset();
    made.checkpoint_every_steps = 3;
    run(made, before);
    forget_the_end(made, 12);
    EXPECT_EQ(run(made, 3).steps.size(), std::size_t(trainers(3)));
  }
}

class RanksApart : public Train {
 protected:
  /// One epoch of 125 steps.
  experiment::Experiment long_epoch(std::string_view name, experiment::Choice method) const {
    experiment::Experiment made = experiment(name);
    made.method = std::move(method);
    made.data = small_pictures();
    made.global_batch_size = made.reference_batch_size = 2;
    made.learning_rate = 0.001;
    made.steps.reset();
    return made;
  }

  /// Rank 1 stands still after one step until rank 0 has taken a hundred; then both are stopped.
  void stop_apart(const experiment::Experiment& made, int ranks) const {
    std::latch far_ahead(1);
    int steps = 0;
    const Result stopped = run_asking(made, ranks, [&](int rank) {
      if (rank == 1) far_ahead.wait();
      if (rank == 0 && ++steps == 100) far_ahead.count_down();
      return rank == 1 || steps >= 100;
    });
    EXPECT_EQ(stopped.outcome.steps, 1);
    EXPECT_EQ(stopped.steps.size(), 100u + 1u);
  }
};

TEST_F(RanksApart, StopWhereTheyAreAndResumeBitForBit) {
  const auto method = choice(methods::method("local_sgd"), {{"period", std::int64_t(110)}});
  const auto whole = long_epoch("whole", method), halves = long_epoch("halves", method);
  run(whole, 2);
  stop_apart(halves, 2);
  EXPECT_EQ(run(halves, 2).steps.size(), 25u + 124u);
  for (const char* file : {"126.ckpt", "126.rank0.ckpt", "126.rank1.ckpt"})
    EXPECT_EQ(read_archive(fs::path(halves.folder) / file).entries(),
              read_archive(fs::path(whole.folder) / file).entries())
        << file;
}

TEST_F(RanksApart, AtTheirOwnPaceStopWhereTheyAre) {
  for (const auto& [name, ranks] : {std::pair{"asp", 3}, {"adpsgd", 2}}) {
    const auto made = long_epoch(name, choice(methods::method(name)));
    stop_apart(made, ranks);
    EXPECT_EQ(run(made, ranks).steps.size(), 25u + 124u) << name;
  }
}

TEST_F(RanksApart, GoOnFromTheSlowestWithOtherRanks) {
  const auto made = long_epoch("others", choice(methods::method("adpsgd")));
  stop_apart(made, 2);
  EXPECT_EQ(run(made, 1).steps.size(), 124u);
}

TEST_F(Train, ALossThatIsNoNumberIsNamedWhileTheServerIsAtACheckpoint) {
  experiment::Experiment made = experiment("asp");
  made.method = choice(methods::method("asp"));
  made.data = small_pictures();
  made.checkpoint_every_steps = 2;
  setenv("PARAJOULE_FAULT", "rank=1 step=1 kind=nan", 1);
  EXPECT_THAT([&] { run(made, 3); },
              testing::ThrowsMessage<base::Error>(testing::HasSubstr("not a number in step 2")));
  unsetenv("PARAJOULE_FAULT");
}

TEST_F(Train, GossipFinishesWithoutARankWhoseLossIsNoNumberAndThenFails) {
  for (const char* name : {"adpsgd", "dpsgd", "prague"}) {
    experiment::Experiment made = experiment(name);
    made.method = choice(methods::method(name));
    made.data = small_pictures();
    made.epochs = 10;
    made.steps.reset();
    made.checkpoint_every_steps = 7;
    setenv("PARAJOULE_FAULT", "rank=2 step=3 kind=nan", 1);
    try {
      run(made, 4);
      ADD_FAILURE() << name;
    } catch (const base::Error& error) {
      EXPECT_EQ(error.fault, base::Fault::not_a_number) << error.what();
      EXPECT_THAT(error.what(), testing::ContainsRegex("in step 4 .* other ranks have finished"));
    }
    unsetenv("PARAJOULE_FAULT");
    const auto last = read_archive(train::weights_in(made.folder, Wanted::last).value());
    EXPECT_EQ(last.whole("position.steps"), 50) << name;
    for (auto [parameter, entry] : weights_in(made.folder))
      EXPECT_TRUE(
          base::Vector(entry.bytes.data(), entry.bytes.size() / sizeof(double), entry.element)
              .finite())
          << name << ": " << parameter;
  }
}

TEST_F(Train, RecordsTheStalenessOfEachRank) {
  const auto recorded = [&](const char* name, const Given& given) {
    experiment::Experiment made = experiment(name);
    made.method = choice(methods::method(name), given);
    made.data = small_pictures();
    std::map<std::string, double> found;
    for (const auto& row : store::Reader(run(made, 3).outcome.record).rows<store::Setting>())
      if (row.key.starts_with("staleness.")) found[row.key.substr(10)] = std::stod(row.value);
    return found;
  };
  using Found = std::map<std::string, double>;
  EXPECT_EQ(recorded("synchronous", {}), Found());
  const Found together = recorded("bsp", {});
  EXPECT_EQ(together.size(), 6U);
  EXPECT_EQ(together.at("0.max") + together.at("1.max"), 0);
  EXPECT_EQ(std::max(together.at("0.lead"), together.at("1.lead")), 1) << "of whoever comes first";
  const Found bounded = recorded("ssp", {{"bound", std::int64_t(1)}});
  EXPECT_LE(std::max(bounded.at("0.lead"), bounded.at("1.lead")), 1 + 1);
  const Found gossip = recorded("adpsgd", {{"speeds", std::vector<std::int64_t>{1, 2, 1}}});
  EXPECT_EQ(gossip.at("1.mean"), 1) << "an active rank averages once in each step";
  EXPECT_EQ(gossip.size(), 6U);
}

std::vector<std::string_view> every_method() {
  std::vector<std::string_view> names;
  for (const methods::Entry& method : methods::methods()) names.push_back(method.name);
  return names;
}

INSTANTIATE_TEST_SUITE_P(Train, EveryMethod, testing::ValuesIn(every_method()),
                         [](const auto& method) { return std::string(method.param); });

}  // namespace methods_test
}  // namespace parajoule::train

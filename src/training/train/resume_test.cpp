// Runs that stop and go on.

#include <set>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "training/testing/small_run.h"

namespace parajoule::train {
namespace resume_test {

TEST_F(Train, ResumesOnDataThatAreWrittenAgainButNotOnOthers) {
  experiment::Experiment made = experiment("replaced");
  made.data = small_pictures();
  int questions = 0;
  ASSERT_TRUE(run(made, 1, [&] { return ++questions > 3; }).outcome.stopped);
  std::fstream(folder_ / "pictures/train-images-idx3-ubyte").seekp(16) << std::string(8000, 'x');
  EXPECT_THAT([&] { run(made, 1); },
              testing::ThrowsMessage<base::Error>(testing::HasSubstr("training data has changed")));
  small_pictures();
  EXPECT_FALSE(run(made, 1).outcome.stopped);
}

TEST_F(Train, ResumesWithTheSameDataInBothSetsButDoesNotBegin) {
  experiment::Experiment made = experiment("equal");
  made.data = small_pictures();
  int questions = 0;
  ASSERT_TRUE(run(made, 1, [&] { return ++questions > 3; }).outcome.stopped);
  for (const std::string end : {"-images-idx3-ubyte", "-labels-idx1-ubyte"})
    fs::copy(folder_ / "pictures" / ("train" + end), folder_ / "pictures" / ("t10k" + end),
             fs::copy_options::overwrite_existing);
  const auto says_so = testing::HasSubstr("in both sets");
  EXPECT_THAT(store::Reader(run(made, 1).outcome.record).rows<store::Note>(),
              testing::Contains(testing::Field(&store::Note::text, says_so)));
  fs::remove_all(made.folder);
  EXPECT_THAT([&] { run(made, 1); }, testing::ThrowsMessage<base::Error>(says_so));
}

TEST_F(Train, ResumesAMethodWithStateExactlyThoughARescueFileIsALittleNewer) {
  experiment::Experiment lost = experiment("lost");
  lost.data = small_pictures();
  lost.global_batch_size = lost.reference_batch_size = 12;
  lost.method = choice(methods::method("diloco"), {{"period", std::int64_t(2)}});
  experiment::Experiment whole = lost;
  whole.folder += "_whole";
  int questions = 0;
  ASSERT_TRUE(
      run_asking(lost, 2, [&](int rank) { return rank == 1 && ++questions > 5; }).outcome.stopped);
  questions = 0;
  const auto fails = [&](int rank) {
    if (rank == 1 && ++questions == 9) throw base::Error(base::Fault::environment, "gone");
    return false;
  };
  ASSERT_THROW(run_asking(lost, 2, fails), base::Error);
  ASSERT_THAT(train::weights_in(lost.folder, Wanted::last).value().filename().string(),
              testing::HasSubstr("rescue"));
  EXPECT_EQ(largest_difference(run(whole, 2).weights, run(lost, 2).weights), 0);
}

TEST_F(Train, ResumesBitForBitWithAllThatARunCarriesAlong) {
  experiment::Experiment whole = experiment("whole");
  whole.data = small_pictures();
  whole.model = choice(nn::model("resnet20"), {{"width", std::int64_t(2)}});
  whole.optimizer = choice(optimize::optimizer("adam"));
  whole.schedule = choice(optimize::schedule("plateau"), {{"patience", std::int64_t(0)}});
  whole.precision = "float32";
  whole.epochs = 6;  // of five steps, the last of each with ten samples
  whole.steps.reset();
  experiment::Experiment halves = whole;
  const Result uninterrupted = run(whole, 2);
  halves.name = "halves";
  halves.folder = (folder_ / "halves").string();
  int questions = 0;  // asked once a step and rank, and at each end of an epoch
  const Result stopped = run(halves, 2, [&] { return ++questions > 60; });
  ASSERT_TRUE(stopped.outcome.stopped);
  ASSERT_GT(stopped.outcome.steps, 10);
  const Result resumed = run(halves, 2);
  EXPECT_EQ(resumed.outcome.steps, 30);
  ASSERT_EQ(resumed.weights.size(), uninterrupted.weights.size());
  for (const auto& [name, entry] : uninterrupted.weights)
    EXPECT_EQ(resumed.weights.at(name).bytes, entry.bytes) << name;
}

TEST_F(Train, SavesEverySoManyStepsWhateverTheLengthOfAnEpoch) {
  base::Stream random{1};
  experiment::Experiment made = experiment("often");
  made.data = small_pictures();
  made.epochs = 20;
  made.steps = 12;
  for (int trial = 0; trial < 12; ++trial) {
    const auto of_epoch = std::int64_t(random.uniform(1, 7));
    const auto every = std::int64_t(random.uniform(1, 7));
    made.folder = (folder_ / std::to_string(trial)).string();
    made.global_batch_size = (250 + of_epoch - 1) / of_epoch;
    made.checkpoint_every_steps = every;
    std::set<std::string> seen, expected;
    run(made, 1, [&] {
      for (const auto& file : fs::directory_iterator(made.folder))
        if (file.path().extension() == ".ckpt") seen.insert(file.path().stem());
      return false;
    });
    // A checkpoint's number counts the steps and the evaluations before it.
    for (std::int64_t step = every; step <= 12; step += every)
      expected.insert(std::to_string(step + (step - 1) / of_epoch));
    EXPECT_EQ(seen, expected) << "epochs of " << of_epoch << " steps";
  }
}

TEST_F(Train, ResumesBitForBitFromACheckpointAtTheEndOfAnEpoch) {
  for (const char* method : {"local_sgd", "pipe_sgd", "bsp"}) {
    experiment::Experiment made = experiment(method);
    made.data = small_pictures();
    made.method = choice(methods::method(method));
    made.epochs = 3;  // of five steps
    const Result uninterrupted = run(made, 3);
    made.folder += "-saved";
    made.checkpoint_every_steps = 10;
    run(made, 3);
    forget_the_end(made, 18);
    const Result resumed = run(made, 3);
    EXPECT_EQ(std::ranges::count(resumed.steps, 0, &store::Step::rank), 5) << method;
    EXPECT_EQ(largest_difference(uninterrupted.weights, resumed.weights), 0) << method;
  }
}

TEST_F(Train, GoesOnWithAnyRanksFromASynchronousCheckpoint) {
  experiment::Experiment whole = experiment("whole");
  whole.data = small_pictures();
  whole.epochs = 4;  // of five steps
  const Result uninterrupted = run(whole, 4);
  for (const int ranks : {1, 2, 3, 8}) {
    experiment::Experiment halves = whole;
    halves.folder = (folder_ / std::to_string(ranks)).string();
    halves.checkpoint_every_steps = 9;
    run(halves, 4);
    forget_the_end(halves, 24);
    const Result resumed = run(halves, ranks);
    EXPECT_LT(largest_difference(uninterrupted.weights, resumed.weights), 1e-12) << ranks;
  }
}

// Replicas that differ have no successors among other ranks: the weights that are evaluated go on.
TEST_F(Train, GoesOnWithOtherRanksFromTheMeanOfReplicasThatDiffer) {
  experiment::Experiment made = experiment("apart");
  made.method = choice(methods::method("local_sgd"), {{"period", std::int64_t(7)}});
  made.checkpoint_every_steps = 9;  // two steps after the last mean
  run(made, 2);
  forget_the_end(made, 21);
  const auto stored = read_archive(fs::path(made.folder) / "18.ckpt").part("evaluated");

  made.steps = 18;  // nothing is left but to evaluate and to save
  const Result resumed = run(made, 3);
  const auto& evaluated = stored.entries();
  EXPECT_LT(largest_difference(resumed.weights, {evaluated.begin(), evaluated.end()}), 1e-15);
  const store::Reader record(resumed.outcome.record);
  const auto notes = record.rows<store::Note>();
  EXPECT_TRUE(std::ranges::any_of(notes, [](const store::Note& note) {
    return note.text.starts_with(
        "the checkpoint was written by 2 ranks, this run has 3: training continues from the "
        "weights that an evaluation would use, without each rank's own state");
  }));
}

TEST_F(Train, RefusesACheckpointOfAnotherExperiment) {
  experiment::Experiment made = experiment("mixed");
  made.steps = 2;
  run(made, 1);
  made.model = choice(nn::model("mlp"), {{"hidden", std::vector<std::int64_t>{8}}});
  try {
    run(made, 1);
    FAIL();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input);
    EXPECT_NE(std::string(error.what()).find("mlp.hidden was '[16]' and is now '[8]'"),
              std::string::npos)
        << error.what();
  }
}

TEST_F(Train, RefusesToStartFromTheWeightsOfAnotherModel) {
  experiment::Experiment made = experiment("first");
  made.steps = 2;
  run(made, 1);
  experiment::Experiment other = experiment("other");
  other.start_from = train::weights_in(made.folder, Wanted::last)->string();
  other.model = choice(nn::model("mlp"), {{"hidden", std::vector<std::int64_t>{8}}});
  try {
    run(other, 1);
    FAIL();
  } catch (const base::Error& error) {
    const std::string said = error.what();
    EXPECT_EQ(error.fault, base::Fault::input);
    EXPECT_EQ(said.find("start_from = " + other.start_from + ": "), 0u) << said;
    EXPECT_NE(said.find("mlp.hidden was [16] and is now [8]"), std::string::npos) << said;
    EXPECT_EQ(said.find("resume"), std::string::npos) << said;
  }
}

}  // namespace resume_test
}  // namespace parajoule::train

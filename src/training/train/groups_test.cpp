// Real trainings in groups of ranks.

#include <gmock/gmock.h>

#include "training/testing/small_run.h"

namespace parajoule::train::groups_test {

class InGroups : public Train {
 protected:
  experiment::Experiment grouped(std::string_view name, int size) const {
    experiment::Experiment made = experiment(name);
    made.method = choice(methods::method("diloco"), {{"period", 3L}});
    made.data = small_pictures();
    made.global_batch_size = made.reference_batch_size = 12;
    made.group_size = size;
    return made;
  }
  static experiment::Choice streaming() {
    return choice(methods::method("streaming_diloco"), {{"period", 8L},
                                                        {"fragments", 2L},
                                                        {"delay", 3L},
                                                        {"compression", std::string("four_bits")}});
  }
};

TEST_F(InGroups, ClipTheGradientOfTheWholeGroup) {
  experiment::Experiment pairs = grouped("pairs", 2), single = grouped("single", 1);
  pairs.clip_norm = single.clip_norm = 0.1;
  const Result wanted = run(single, 2);
  EXPECT_LT(largest_difference(wanted.weights, run(pairs, 4).weights), 1e-12);
  EXPECT_GT(largest_difference(wanted.weights, run(grouped("unclipped", 2), 4).weights), 1e-3);
}

TEST_F(InGroups, SayThatFourBitsDependOnTheShards) {
  const auto trained = [&](const std::string& compression, int size) {
    experiment::Experiment made = grouped(compression + std::to_string(size), size);
    made.method = choice(methods::method("diloco"), {{"period", 3L}, {"compression", compression}});
    made.steps = 3;
    return run(made, 2 * size);
  };
  const auto says_so = [](const Result& result) {
    return std::ranges::count_if(
        store::Reader(result.outcome.record).rows<store::Note>(),
        [](const store::Note& note) { return note.text.contains("number of shards"); });
  };
  const Result pairs = trained("four_bits", 2), single = trained("four_bits", 1);
  EXPECT_GT(largest_difference(pairs.weights, single.weights), 1e-9);
  EXPECT_EQ(says_so(pairs), 1);
  EXPECT_EQ(says_so(single), 0);
  EXPECT_EQ(says_so(trained("half", 2)), 0);
}

TEST_F(InGroups, StopWhenOneRankIsAskedAndResumeBitForBit) {
  experiment::Experiment whole = grouped("whole", 2), parts = grouped("parts", 2);
  for (experiment::Experiment* made : {&whole, &parts}) {
    made->method = streaming();
    made->model = choice(nn::model("resnet20"), {{"width", 2L}});
    made->optimizer = choice(optimize::optimizer("adam"));
    made->steps = 10;
  }
  for (const int asked : {3, 0}) {
    parts.evaluate_every_steps = 3;  // No group runs further ahead, so an exchange is under way.
    ASSERT_TRUE(run_asking(parts, 4, [&](int rank) { return rank == asked; }).outcome.stopped);
  }
  EXPECT_EQ(largest_difference(run(whole, 4).weights, run(parts, 4).weights), 0);
}

TEST_F(InGroups, ResumeWithAnotherSizeFromTheMeanWithoutTheOuterMomentum) {
  for (const auto& [before, after] : {std::pair{1, 2}, {2, 1}, {4, 2}}) {
    experiment::Experiment made = grouped(std::to_string(before), before);
    made.checkpoint_every_steps = 14;
    run(made, 4);
    forget_the_end(made, 21);
    made.group_size = after;
    made.learning_rate = 0;  // Only an outer momentum could move the weights now.
    const Result resumed = run(made, 4);
    EXPECT_EQ(resumed.steps.size(), 4 * 6);
    EXPECT_THAT(store::Reader(resumed.outcome.record).rows<store::Note>(),
                testing::Contains(testing::Field(
                    &store::Note::text,
                    testing::HasSubstr("written with group_size = " + std::to_string(before)))));
    experiment::Experiment shorter = grouped(made.name + " shorter", before);
    shorter.steps = 14;
    EXPECT_LT(largest_difference(run(shorter, 4).weights, resumed.weights), 1e-14);
  }
}

TEST_F(InGroups, ResumeAnExchangeWithAnotherNumberOfGroups) {
  for (const int size : {1, 2}) {
    experiment::Experiment made = grouped(std::to_string(size), size);
    made.method = streaming();
    made.checkpoint_every_steps = 14;
    run(made, 3 * size);
    forget_the_end(made, 21);
    EXPECT_EQ(run(made, 2 * size).steps.size(), 2 * size * 6);
  }
}

}  // namespace parajoule::train::groups_test

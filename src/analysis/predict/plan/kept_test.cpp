#include "analysis/predict/plan/kept.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/testing/made_up_run.h"

namespace {
namespace kept_test {

using namespace parajoule;
using plan::MadeUpRun;
using plan::Prediction;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

constexpr Prediction prediction{.seconds = {76.5, 70.25, 100},
                                .joules = {6000.125, 5000, 7000},
                                .label = energy::Label::measured};

TEST(Prediction, ComesBackAsItWasWritten) {
  const auto read = plan::prediction_in(plan::written(prediction));
  ASSERT_TRUE(read);
  EXPECT_EQ(read->seconds.value, 76.5);
  EXPECT_EQ(read->seconds.high, 100);
  EXPECT_EQ(read->joules.low, 5000);
  EXPECT_EQ(read->label, energy::Label::measured);
  for (const char* other :
       {"", "3 hours", "seconds 1 2 joules 3 4 5 measured", "seconds 1 2 3 joules 3 4 5 guessed"})
    EXPECT_FALSE(plan::prediction_in(other)) << other;
}

TEST(Validation, HoldsRunsAgainstTheirPredictions) {
  const store::TemporaryFolder folder;
  const auto with = [](Prediction told) {
    return MadeUpRun{.settings = {{"prediction", plan::written(told)}}};
  };
  with(prediction).write(folder.path());
  Prediction low = prediction;
  low.seconds = {50, 40, 60};
  low.joules = {4000, 3000, 6000};
  with(low).write(folder.path());
  MadeUpRun{}.write(folder.path());
  MadeUpRun{.settings = {{"prediction", "soon"}}}.write(folder.path());
  const plan::Validation validation = plan::validate({folder.path()});
  ASSERT_EQ(validation.runs.size(), 2);
  EXPECT_NEAR(validation.runs[0].time.count(), MadeUpRun{}.length(), 1e-6);
  EXPECT_NEAR(validation.runs[0].energy->value, 50 * 21 + 100 * 55, 1e-3);
  EXPECT_THAT(validation.left_out, ElementsAre(HasSubstr("cannot be read")));
  EXPECT_THAT(plan::validation_text(validation, terminal::Look::plain),
              HasSubstr("1 of 2 intervals of time hold, and 1 of 2 of energy"));
}

TEST(Validation, LeavesOutRunsWhoseWorkTheCommandLineChanged) {
  const std::map<std::string, std::string> settings = {{"prediction", plan::written(prediction)},
                                                       {"compression", "powersgd"},
                                                       {"powersgd.rank", "2"},
                                                       {"optimizer", "adamw"},
                                                       {"overlap", "layer"},
                                                       {"allreduce", "ring"},
                                                       {"loader_threads", "2"},
                                                       {"data", "images"},
                                                       {"images.size", "64"},
                                                       {"images.folder", "here"},
                                                       {"seed", "1"},
                                                       {"learning_rate", "1"},
                                                       {"records", "there"}};
  const auto is_scored = [&](const std::string& key) {
    const store::TemporaryFolder folder;
    MadeUpRun{.settings = settings, .overridden = key}.write(folder.path());
    return !plan::validate({folder.path()}).runs.empty();
  };
  for (const char* key : {"compression", "powersgd.rank", "optimizer", "overlap", "allreduce",
                          "loader_threads", "images.size"})
    EXPECT_FALSE(is_scored(key)) << key;
  for (const char* key : {"images.folder", "seed", "learning_rate", "records"})
    EXPECT_TRUE(is_scored(key)) << key;
}

TEST(Validation, PutsTheStartsOfATrainingTogether) {
  const store::TemporaryFolder folder;
  const std::string told = plan::written(prediction);
  const store::Reader first(
      MadeUpRun{.settings = {{"prediction", told}}, .state = store::State::stopped}.write(
          folder.path()));
  MadeUpRun{.settings = {{"prediction", told}, {"continues", first.run().id}}}.write(folder.path());
  const plan::Validation validation = plan::validate({folder.path(), folder.path()});
  ASSERT_EQ(validation.runs.size(), 1) << "also if it is named twice";
  EXPECT_NEAR(validation.runs[0].time.count(), 2 * MadeUpRun{}.length(), 1e-6);
  EXPECT_THAT(validation.left_out, testing::IsEmpty());
}

plan::Answer answer() {
  plan::Pilots pilots{.devices = 2,
                      .waiting = {50},
                      .full = {{32, {base::Seconds(1), {100}}}, {64, {base::Seconds(1.8), {110}}}}};
  plan::Known known{.methods = {{.name = "local_sgd, period 4",
                                 .model = plan::Model(pilots),
                                 .settings = {{"method", "local_sgd"},
                                              {"allreduce", "auto"},
                                              {"local_sgd.period", "4"}}}}};
  return plan::answer_to("mlp", {.samples = 6400, .nodes = {1}}, known);
}

TEST(PlannedExperiment, IsTheOldOneWithTheSettingsOfTheRun) {
  const std::string text = plan::planned_experiment(
      {.text = "epochs = 3\nglobal_batch_size = 512\n[mlp]\nhidden = [8]\n",
       .settings = {{"method", "synchronous"}, {"allreduce", "auto"}}},
      answer(), 0);
  EXPECT_THAT(text, HasSubstr("epochs = 3"));
  EXPECT_THAT(text, HasSubstr("ranks = 2"));
  EXPECT_THAT(text, HasSubstr("local_batch_size = 64"));
  EXPECT_THAT(text, HasSubstr("method = 'local_sgd'"));
  EXPECT_THAT(text, HasSubstr("period = 4"));
  EXPECT_THAT(text, HasSubstr("hidden = [ 8 ]"));
  EXPECT_THAT(text, HasSubstr("prediction = 'seconds 90 "));
  EXPECT_THAT(text, Not(HasSubstr("global_batch_size")));
  EXPECT_THAT(text, Not(HasSubstr("allreduce")));
  EXPECT_THAT(text, Not(HasSubstr("allreduce")));
  EXPECT_THAT(text, Not(HasSubstr("steps")));
}

TEST(PlannedExperiment, TrainsOnTheSamplesThatWerePlanned) {
  // 6400 samples are 50 steps of 2 x 64.
  EXPECT_THAT(plan::planned_experiment({.text = "steps = 100\n"}, answer(), 0),
              HasSubstr("steps = 50"));
  plan::Answer other = answer();
  other.question.epochs = 7;
  EXPECT_THAT(plan::planned_experiment({.text = "epochs = 3\n"}, other, 0),
              testing::AllOf(HasSubstr("epochs = 7"), HasSubstr("steps = 50")));
}

TEST(PlannedExperiment, HasNoOverlapOfAnotherMethod) {
  const auto from = [](const std::string& strategy) {
    return plan::planned_experiment(
        {.text = "overlap = 'layer'\n", .settings = {{"method", strategy}}}, answer(), 0);
  };
  EXPECT_THAT(from("synchronous"), Not(HasSubstr("overlap")));
  EXPECT_THAT(from("local_sgd"), HasSubstr("overlap = 'layer'")) << "its own method is left alone";
}

}  // namespace kept_test
}  // namespace

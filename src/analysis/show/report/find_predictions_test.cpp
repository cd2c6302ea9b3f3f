#include "analysis/show/report/find_predictions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/predict/plan/kept.h"
#include "analysis/testing/made_up_run.h"

namespace parajoule::report {
namespace find_predictions_test {

using plan::MadeUpRun;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

/// What a page gets of the records in a folder.
ReportInput input_of(const store::TemporaryFolder& folder) {
  ReportInput input;
  add_path(folder.path(), input);
  complete(input);
  find_predictions(input);
  return input;
}

std::string predicted(double seconds) {
  return plan::written({.seconds = {seconds, seconds - 1, seconds + 1},
                        .joules = {7200, 3600, 7200},
                        .label = energy::Label::measured});
}

TEST(Predictions, OfPlannedRunsAreBesideWhatTheyTook) {
  const store::TemporaryFolder folder;
  const double took = MadeUpRun{}.length();  // and 50 J in each of 21 seconds, 100 J in 55
  MadeUpRun{.settings = {{"prediction", predicted(1.25 * took)}}}.write(folder.path());
  MadeUpRun{}.write(folder.path());
  const ReportInput input = input_of(folder);
  ASSERT_EQ(input.predictions.runs.size(), 1);
  const PlannedRun& run = input.predictions.runs[0];
  EXPECT_NEAR(run.minutes.value, 1.25 * took / 60, 1e-6);
  EXPECT_NEAR(run.minutes.measured, took / 60, 1e-6);
  EXPECT_NEAR(run.minutes.difference_percent, 25, 1e-4);
  EXPECT_FALSE(run.minutes.held);
  EXPECT_NEAR(run.kwh->low, 0.001, 1e-12);
  EXPECT_NEAR(run.kwh->measured, (50 * 21 + 100 * 55) / 3.6e6, 1e-9);
  EXPECT_TRUE(run.kwh->held);
  EXPECT_THAT(input.predictions.steps, IsEmpty());
}

TEST(Predictions, MakeNoOtherConfigurationOfARun) {
  const store::TemporaryFolder folder;
  for (const double seconds : {70, 80})
    MadeUpRun{.settings = {{"prediction", predicted(seconds)}}}.write(folder.path());
  const ReportInput input = input_of(folder);
  EXPECT_EQ(grouped(input.rows).size(), 1) << "they are repeats";
  EXPECT_EQ(input.predictions.runs.size(), 2);
}

TEST(Predictions, ThatCannotBeReadAreNamed) {
  const store::TemporaryFolder folder;
  MadeUpRun{.settings = {{"prediction", "soon"}}}.write(folder.path());
  EXPECT_THAT(input_of(folder).missing, ElementsAre(HasSubstr("its prediction cannot be read")));
}

/// Of two ranks with 32 samples each on a node of so many cores.
void rehearse(const std::filesystem::path& folder, int cores, double seconds_per_step,
              const std::map<std::string, std::string>& more = {}) {
  store::Record record({.folder = folder,
                        .name = "made_up",
                        .kind = store::Kind::rehearsal,
                        .version = "1",
                        .command = "none",
                        .file_system = store::local_disk});
  std::map<std::string, std::string> settings = {
      {"method", "made_up"},
      {"machine", "two-cores"},
      {"prediction", predicted(70)},
      {"rehearsal.ranks", "2"},
      {"rehearsal.ranks_per_node", "2"},
      {"rehearsal.samples_per_step", "64"},
      {"rehearsal.seconds_per_step", std::to_string(seconds_per_step)}};
  for (const auto& [key, value] : more) settings[key] = value;
  for (const auto& [key, value] : settings)
    record.add(store::Setting{.key = key, .value = value, .origin = "rehearsal"});
  record.add(store::Node{
      .node = 0, .boot_id = "none", .host = "two-cores", .cpus = cores, .memory_bytes = 0});
  record.add(store::Source{{.device = "devices",
                            .device_kind = "cpu",
                            .quantity = store::Quantity::energy,
                            .unit = "joules",
                            .label = store::Label::simulated,
                            .covers = "all devices",
                            .formula = "made up"},
                           0,
                           0});
  record.finish(store::State::done);
}

TEST(Predictions, OfRehearsalsAreThoseOfSteps) {
  const store::TemporaryFolder folder;
  MadeUpRun{.step = 2}.write(folder.path());
  rehearse(folder.path(), 4, 1.5);
  rehearse(folder.path(), 8, 1);                           // of another machine
  rehearse(folder.path(), 4, 1, {{"method", "another"}});  // and of another method
  const ReportInput input = input_of(folder);
  ASSERT_EQ(input.predictions.steps.size(), 1);
  EXPECT_EQ(input.predictions.steps[0].machine, "two-cores");
  EXPECT_NEAR(input.predictions.steps[0].measured, 2, 1e-9);
  EXPECT_NEAR(input.predictions.steps[0].difference_percent, -25, 1e-6);
  EXPECT_THAT(input.predictions.runs, IsEmpty()) << "a rehearsal of a planned run is not that run";
  ASSERT_EQ(input.left_out.size(), 1);
  EXPECT_EQ(input.left_out.begin()->second.size(), 2) << "the others are left out";
}

TEST(Predictions, OfRehearsalsMayCountTwoProcessorsAsACore) {
  const store::TemporaryFolder folder;
  MadeUpRun{}.write(folder.path());
  rehearse(folder.path(), 2, 1.5);
  EXPECT_EQ(input_of(folder).predictions.steps.size(), 1);
}

TEST(Predictions, OfAModelWithOptionsNeedItsProfile) {
  const store::TemporaryFolder folder;
  MadeUpRun{.settings = {{"model", "mlp"}, {"mlp.hidden", "[8]"}}}.write(folder.path());
  rehearse(folder.path(), 4, 1.5, {{"model", "mlp"}});
  EXPECT_THAT(input_of(folder).predictions.steps, IsEmpty());
  rehearse(folder.path(), 4, 1.6, {{"model", "mlp"}, {"rehearsal.profile", "mlp.toml"}});
  ASSERT_EQ(input_of(folder).predictions.steps.size(), 1);
  EXPECT_NEAR(input_of(folder).predictions.steps[0].simulated, 1.6, 1e-9);
}

TEST(Predictions, OfACountedModelNeedTheSameOptions) {
  const store::TemporaryFolder folder;
  MadeUpRun{.settings = {{"model", "mlp"}, {"mlp.hidden", "[8]"}}}.write(folder.path());
  rehearse(folder.path(), 4, 1.5, {{"model", "mlp"}, {"mlp.hidden", "[16]"}});
  EXPECT_THAT(input_of(folder).predictions.steps, IsEmpty());
  rehearse(folder.path(), 4, 1.6, {{"model", "mlp"}, {"mlp.hidden", "[8]"}});
  EXPECT_EQ(input_of(folder).predictions.steps.size(), 1);
}

TEST(Predictions, OfRehearsalsThatDifferAreNone) {
  const store::TemporaryFolder folder;
  MadeUpRun{}.write(folder.path());
  rehearse(folder.path(), 4, 1.5);
  rehearse(folder.path(), 4, 1.6);
  EXPECT_THAT(input_of(folder).predictions.steps, IsEmpty());
}

}  // namespace find_predictions_test
}  // namespace parajoule::report

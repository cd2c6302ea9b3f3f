#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/predict/plan/answer.h"
#include "analysis/predict/plan/gather.h"
#include "analysis/predict/plan/pilot.h"
#include "analysis/testing/made_up_run.h"

namespace {
namespace program_run_test {

using namespace parajoule;
using plan::MadeUpRun;
using plan::Pilot;
using testing::HasSubstr;

/// The same run as `measure --torch` records it.
MadeUpRun as_program(MadeUpRun run) {
  run.kind = store::Kind::measure;
  run.settings.emplace("status", "0");
  for (int rank = 0; rank < run.ranks; ++rank) {
    const std::string process = "process." + std::to_string(rank);
    run.settings.emplace(process + ".rank", std::to_string(rank));
    run.settings.emplace(process + ".ranks", std::to_string(run.ranks));
    run.settings.emplace(process + ".node", std::to_string(rank * run.nodes / run.ranks));
  }
  return run;
}

std::variant<Pilot, std::string> told(const MadeUpRun& run) {
  const store::TemporaryFolder folder;
  return plan::pilot_of(run::load_run(as_program(run).write(folder.path())));
}

std::string refused(const MadeUpRun& run) { return std::get<std::string>(told(run)); }

std::string name_of(const std::string& name, const std::string& command) {
  store::Run run{};
  run.name = name;
  run.command = command;
  return plan::program_name(run, 64);
}

TEST(ProgramRun, CountsEvaluationsTowardsItsSteps) {
  const Pilot pilot = std::get<Pilot>(told({.nodes = 2, .ranks = 8, .batch = 48}));
  EXPECT_EQ(pilot.nodes, 2);
  EXPECT_EQ(pilot.devices, 4);
  EXPECT_EQ(pilot.batch, 48);
  // Steps end at 13 ... 73 s; those after the first one beyond a third of that, at 33 s, count.
  // Between them lies an evaluation of 8 s at 50 W.
  EXPECT_NEAR(pilot.step.count(), 40. / 16, 1e-9);
  EXPECT_NEAR(pilot.power.at(energy::Label::measured).value, (32 * 100 + 8 * 50) / 40., 1e-6);
  EXPECT_NEAR(pilot.once.count(), 76 - 25 * 2.5, 1e-6);
}

TEST(ProgramRun, SpreadsRegularEvaluationsOverItsSteps) {
  const Pilot pilot = std::get<Pilot>(told({.steps = 64, .evaluate_every = 16}));
  EXPECT_NEAR(pilot.step.count(), 2 + 8. / 16, 1e-9);
  EXPECT_NEAR(pilot.power.at(energy::Label::measured).value, (32 * 100 + 8 * 50) / 40., 1e-6);
  ASSERT_EQ(pilot.quarters.size(), 4);
  for (const base::Seconds quarter : pilot.quarters) EXPECT_NEAR(quarter.count(), 2, 1e-9);
}

TEST(ProgramRun, ThatWasCutShortEndsWithItsLastStep) {
  const Pilot pilot = std::get<Pilot>(told({.settings = {{"status", "124"}}}));
  EXPECT_NEAR(pilot.once.count(), 73 - 25 * 2.5, 1e-6);
}

TEST(ProgramRun, KnowsThePowerCapOfItsGpus) {
  const auto pilot = told({.device_kind = "gpu", .settings = {{"limit_watts.0", "300"}}});
  EXPECT_EQ(std::get<Pilot>(pilot).limit, 300);
}

TEST(ProgramRun, MayBeCutShortButNotFail) {
  EXPECT_TRUE(std::holds_alternative<Pilot>(told({.settings = {{"status", "124"}}})));
  EXPECT_THAT(refused({.settings = {{"status", "1"}}}), HasSubstr("failed with status 1"));
}

TEST(ProgramRun, SaysWhyItTellsNothing) {
  EXPECT_THAT(refused({.settings = {{"process.0.ranks", "4"}}}), HasSubstr("only 2 of 4 ranks"));
  EXPECT_THAT(refused({.settings = {{"process.1.rank", "0"}}}), HasSubstr("several trainings"));
  EXPECT_THAT(refused({.nodes = 2, .ranks = 3}), HasSubstr("different numbers of ranks"));
  EXPECT_THAT(refused({.settings = {{"process.1.stage", "1"}}}), HasSubstr("pipeline"));
  EXPECT_THAT(refused({.steps = 5}), HasSubstr("steps after the first ones"));
}

TEST(ProgramRun, WithoutSamplesTellsOnlyOfSteps) {
  const plan::Gathered gathered{.pilots = {std::get<Pilot>(told({.batch = 0}))}};
  EXPECT_NEAR(gathered.pilots[0].step.count(), 40. / 16, 1e-9);
  EXPECT_THAT(std::get<plan::Unknown>(plan::known_by(gathered, {})).why, HasSubstr("--steps"));
  EXPECT_FALSE(std::get<plan::Known>(plan::known_by(gathered, {.in_steps = true})).counted);
}

TEST(ProgramRun, IsNoPilotOfAnExperiment) {
  const plan::Gathered gathered{.pilots = {std::get<Pilot>(told({}))}};
  const auto known = plan::known_by(gathered, {.settings = {{"model", "mlp"}}});
  EXPECT_THAT(std::get<plan::Unknown>(known).why, HasSubstr("a PyTorch program"));
  EXPECT_TRUE(std::get<plan::Known>(plan::known_by(gathered, {})).programs);
}

TEST(ProgramRun, IsNamedThoughAnotherIsBetter) {
  Pilot fast = std::get<Pilot>(told({})), slow = fast;
  slow.method = "slow.py";
  slow.source += "-slow";
  slow.step *= 2;
  const auto known = std::get<plan::Known>(plan::known_by({.pilots = {fast, slow}}, {}));
  const auto answer = plan::answer_to("", {.samples = 1e6, .nodes = {1}}, known);
  EXPECT_THAT(plan::answer_text(answer, {}), HasSubstr("not in the table: slow.py."));
}

TEST(ProgramName, IsTheScriptWithoutLauncherAndBatchSize) {
  EXPECT_EQ(name_of("torchrun", "torchrun --nnodes 2 train.py --batch-size 256 --depth 64"),
            "train.py --batch-size N --depth 64");
  EXPECT_EQ(name_of("python", "/usr/bin/python -m torch.distributed.run -m my.train batch=8"),
            "my.train batch=N");
  EXPECT_EQ(name_of("timeout", "timeout 120 python train.py 64 50 --batch-norm ghost"),
            "train.py N 50 --batch-norm ghost");
  EXPECT_EQ(name_of("job.sh", "./job.sh --batch-norm 1 --eval_batch_size=64 --num-batches 64"),
            "./job.sh --batch-norm 1 --eval_batch_size=64 --num-batches 64");
  EXPECT_EQ(name_of("job.sh", "./job.sh -b 32"), "./job.sh -b N");
  EXPECT_EQ(name_of("job.sh", "./job.sh --lr 3e-4 optimizer.lr=0.1 --seed 2 --lr-decay 0.5"),
            "./job.sh --lr N optimizer.lr=N --seed N --lr-decay 0.5");
}

TEST(ProgramName, IsTheOneThatWasGiven) {
  EXPECT_EQ(name_of("ddp", "torchrun train.py --output run1"), "ddp");
}

}  // namespace program_run_test
}  // namespace

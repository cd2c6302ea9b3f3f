#include "analysis/predict/plan/pilot.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/testing/made_up_run.h"

namespace {
namespace pilot_test {

using namespace parajoule;
using plan::MadeUpRun;
using plan::Pilot;
using testing::HasSubstr;

Pilot told(const MadeUpRun& run) {
  const store::TemporaryFolder folder;
  const auto answer = plan::pilot_of(run::load_run(run.write(folder.path())));
  if (const auto* why = std::get_if<std::string>(&answer)) ADD_FAILURE() << *why;
  return std::get<Pilot>(answer);
}

std::string refused(const MadeUpRun& run) {
  const store::TemporaryFolder folder;
  return std::get<std::string>(plan::pilot_of(run::load_run(run.write(folder.path()))));
}

TEST(Pilot, HasTimeAndPowerOfSettledSteps) {
  const Pilot pilot = told({});
  EXPECT_EQ(pilot.nodes, 1);
  EXPECT_EQ(pilot.devices, 2);
  EXPECT_EQ(pilot.batch, 32);
  EXPECT_NEAR(pilot.step.count(), 2, 1e-9);
  EXPECT_NEAR(pilot.power.at(energy::Label::measured).value, 100, 1e-6);
  EXPECT_EQ(pilot.method, "made_up");
  EXPECT_EQ(pilot.machine, "4 processors, 16 GiB");
}

TEST(Pilot, TellsWhatARunTakesBesideItsSteps) {
  const Pilot pilot = told({});
  EXPECT_NEAR(pilot.once.count(), MadeUpRun::begin + MadeUpRun::slow + MadeUpRun::end, 1e-6);
  EXPECT_EQ(pilot.evaluations.number, 1);
  EXPECT_NEAR(pilot.evaluations.each.count(), 8, 1e-9);
  EXPECT_NEAR(pilot.evaluations.power.at(energy::Label::measured).value, 50, 1e-6);
}

TEST(Pilot, LeavesOutItsFirstPartWhereNoStepsSettle) {
  // A third of the run is longer than the five slow steps.
  EXPECT_NEAR(told({.settings = {{"settling_steps", "0"}}}).step.count(), 2, 1e-9);
}

TEST(Pilot, OfSeveralNodesHasThePowerOfOne) {
  const Pilot pilot = told({.nodes = 2, .ranks = 8});
  EXPECT_EQ(pilot.nodes, 2);
  EXPECT_EQ(pilot.devices, 4);
  EXPECT_NEAR(pilot.power.at(energy::Label::measured).value, 100, 1e-6);
  EXPECT_NEAR(pilot.evaluations.each.count(), 16, 1e-9) << "node seconds";
}

TEST(Pilot, KnowsNodesThatAreOnlyPretended) {
  const Pilot pilot = told({.ranks = 4, .settings = {{"ranks_per_node", "2"}}});
  EXPECT_EQ(pilot.nodes, 2);
  EXPECT_EQ(pilot.devices, 2);
}

TEST(Pilot, HasNodesOfEqualSize) {
  EXPECT_THAT(refused({.ranks = 4, .settings = {{"ranks_per_node", "3"}}}),
              HasSubstr("different numbers of ranks"));
}

TEST(Pilot, KnowsNodesOfAKindByTheMemoryBuiltIn) {
  const auto machine = [](double gibibytes) {
    return told({.memory_bytes = std::int64_t(gibibytes * (1 << 30))}).machine;
  };
  EXPECT_EQ(machine(503.4), "4 processors, 512 GiB");
  EXPECT_EQ(machine(503.6), machine(503.4));
  EXPECT_EQ(machine(376.5), "4 processors, 384 GiB");
  EXPECT_EQ(machine(23.4), "4 processors, 24 GiB");
}

TEST(Pilot, KnowsTheRingByItsTraffic) {
  // Of 4 ranks each sends 2 M (1 - 1/4) = 1000 bytes.
  EXPECT_NEAR(told({.ranks = 4}).traffic, 1000 / 0.75, 1e-6);
}

TEST(Pilot, NamesTheOptionsOfItsMethod) {
  const Pilot pilot = told({.settings = {{"method", "local_sgd"}, {"local_sgd.period", "16"}}});
  EXPECT_EQ(pilot.method, "local_sgd, period 16");
}

TEST(Pilot, KnowsThePowerCapOfItsGpus) {
  const std::map<std::string, std::string> capped = {{"limit_watts.0", "300"}};
  EXPECT_EQ(told({.device_kind = "gpu", .settings = capped}).limit, 300);
  EXPECT_EQ(told({.settings = capped}).limit, std::nullopt) << "of processors";
}

TEST(Pilot, SaysWhyItTellsNothing) {
  EXPECT_THAT(refused({.settings = {{"ranks", "3"}}}), HasSubstr("1 of its 3 ranks only serve"));
  EXPECT_THAT(refused({.steps = 8}), HasSubstr("3 steps after the first ones"));
}

}  // namespace pilot_test
}  // namespace

// Plans beside what their own pilot runs, and published runs, measured.

#include <cmath>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/predict/plan/gather.h"
#include "analysis/predict/plan/request.h"
#include "analysis/testing/made_up_run.h"
#include "base/seed.h"

namespace parajoule::plan {
namespace pooled_test {

constexpr energy::Label measured = energy::Label::measured;

Known in_table(const std::string& rows) {
  const std::string head =
      "nodes,devices_per_node,local_batch_size,power_cap_watts,step_seconds,node_watts\n";
  return std::get<Known>(known_by({.pilots = pilots_in(head + rows, "x")}, {}));
}

Choice planned(const Known& known, const Setup& setup, double samples) {
  return std::get<Choice>(run(known.methods.at(0), setup, samples));
}

/// A run whose start, steps and evaluation each have a time and a power of their own.
Pilot random_pilot(const Setup& setup, double noise, base::Stream& random) {
  const auto near = [&](double value) { return value * std::exp(random.uniform(-noise, noise)); };
  Pilot pilot{.nodes = setup.nodes, .batch = setup.batch, .limit = setup.cap};
  pilot.step = base::Seconds(near(0.01 * double(setup.batch) * setup.nodes));
  pilot.power[measured] = {near(setup.cap.value_or(300)) * random.uniform(0.5, 1)};
  if (random.uniform(0, 1) < 0.1) pilot.waiting[measured] = {random.uniform(10, 200)};
  pilot.evaluations = {1, base::Seconds(random.uniform(0, 30)), {{measured, {near(200)}}}};
  const double steps = std::floor(random.uniform(10, 200)), longer = random.uniform(0.8, 3);
  pilot.whole = WholeRun{steps, longer * steps * pilot.step, {{measured, {near(150)}}}};
  pilot.once = std::max(0.0, longer - 1) * steps * pilot.step;
  return pilot;
}

std::vector<Pilot> random_pilots(base::Stream& random) {
  const int base = random.uniform(0, 1) < 0.7 ? 1 : 4;
  const double noise = random.uniform(0, 0.4);
  std::vector<Pilot> pilots = {random_pilot({base, 16}, noise, random),
                               random_pilot({base, 64}, noise, random)};
  for (const Setup& setup : {Setup{base, 16},
                             {base, 32},
                             {base, 64, 150},
                             {2 * base, 16},
                             {2 * base, 48},
                             {8 * base, 64}})
    while (random.uniform(0, 1) < 0.4) pilots.push_back(random_pilot(setup, noise, random));
  return pilots;
}

TEST(Pooled, PlanOfEachRandomPilotRunContainsItsTimeAndEnergy) {
  base::Stream random{1};
  for (int trial = 0; trial < 500; ++trial) {
    const Gathered gathered{.pilots = random_pilots(random)};
    const Known known = std::get<Known>(known_by(gathered, {.evaluations = 1}));
    for (const Pilot& pilot : gathered.pilots) {
      const auto& [steps, time, power] = *pilot.whole;
      const base::Seconds evaluation = pilot.evaluations.each / pilot.nodes;
      const base::Joules of_node =
          power.at(measured) * time + pilot.evaluations.power.at(measured) * evaluation;
      const Choice plan = planned(known, {pilot.nodes, pilot.batch, pilot.limit},
                                  steps * double(pilot.batch) * pilot.nodes);
      ASSERT_TRUE(plan.seconds.covers((time + evaluation).count())) << trial;
      ASSERT_TRUE(plan.joules.covers(of_node.value * pilot.nodes)) << trial;
    }
  }
}

TEST(Pooled, StartTakesTheEnergyThatItsRecordHas) {
  const store::TemporaryFolder folder;
  Gathered gathered;
  gather(MadeUpRun{.evaluation_watts = 120}.write(folder.path()), gathered);
  const Known known = std::get<Known>(known_by(gathered, {.evaluations = 1}));
  const Choice plan = planned(known, {.batch = 32}, 25 * 64);
  EXPECT_NEAR(plan.seconds.value, 76, 1e-6);
  EXPECT_NEAR(plan.joules.value, 55 * 100 + 21 * 120, 1e-6);
}

TEST(Pooled, EvaluationsWithinEpochsCountAsOftenAsThePlannedRunHasThem) {
  const store::TemporaryFolder folder;
  Gathered gathered;
  gather(MadeUpRun{.evaluate_every = 6}.write(folder.path()), gathered);
  // Four epochs have 25 steps of 2 s each; start and end take 18 s.
  const auto evaluations = [&](const char* every) {
    const Planned run{.settings = {{"epochs", "4"}, {"evaluate_every_steps", every}},
                      .training_set = 1600};
    const Known known = std::get<Known>(known_by(gathered, wanted_of({}, run)));
    return (planned(known, {.batch = 32}, 6400).seconds.value - 218) / MadeUpRun::evaluation;
  };
  EXPECT_NEAR(evaluations("0"), 4, 1e-6);
  EXPECT_NEAR(evaluations("25"), 4, 1e-6);
  EXPECT_NEAR(evaluations("10"), 4 + 8, 1e-6) << "steps 50 and 100 end an epoch";
}

TEST(Pooled, EnergyVariesAsMuchAsTimeAtAConstantPower) {
  const Choice plan = planned(in_table("1,1,64,,0.10,200\n1,1,64,,0.15,200\n"), {1, 64}, 640'000);
  EXPECT_NEAR(plan.joules.low / plan.seconds.low, 200, 2);
  EXPECT_NEAR(plan.joules.high / plan.seconds.high, 200, 2);
}

// The figures are from MLPerf's runs of Llama.
TEST(Pooled, PowerOfSeveralNodesCounts) {
  const Known known = in_table(",,,,,2111\n1,1,1,,0.549,7159\n8,1,1,,0.829,5824\n");
  const double joules = 3072 * 0.829 * 5824;
  EXPECT_NEAR(planned(known, {8, 1}, 3072).joules.value, joules, 1e-3);
  EXPECT_GT(planned(known, {16, 1}, 3072).joules.value, joules);
}

TEST(Pooled, RunsOnSeveralNodesAreEnough) {
  const Known known = in_table(",,,,,2111\n8,1,1,,0.829,5824\n");
  EXPECT_THAT(completed({.nodes = {1}}, {}, known).nodes, testing::ElementsAre(8));
  EXPECT_NEAR(planned(known, {8, 1}, 3072).joules.value, 3072 * 0.829 * 5824, 1e-3);
  EXPECT_NEAR(planned(known, {16, 1}, 3072).seconds.value, 192 * 0.829 * 1.015, 1e-9);
  EXPECT_THAT(std::get<Unknown>(run(known.methods[0], {4, 1}, 3072)).why,
              testing::HasSubstr("fewer than 8 nodes"));
}

// The figures are BlueFog's, for Horovod at 25 Gbit/s.
TEST(Pooled, SlowNetworkMayHaveHiddenMostOfTheAllReduce) {
  const Known known =
      in_table("1,8,32,,0.1072,2000\n1,8,64,,0.1968,2000\n2,8,32,,0.1369,\n2,8,64,,0.2010,\n");
  EXPECT_TRUE(planned(known, {16, 32}, 115'305'030).seconds.covers(131 * 60));
  const Value two = planned(known, {2, 32}, 115'305'030).seconds;
  EXPECT_LT(two.high / two.low, 1.05);
}

// The figures are Zeus's.
TEST(Pooled, CapMayHardlyBindWithASmallerBatch) {
  const Known known = in_table(
      ",,,,,55\n1,1,8,,0.074830,242.466\n1,1,32,,0.139520,251.511\n1,1,128,,0.541772,249.425\n"
      "1,1,32,100,0.319303,99.672\n");
  EXPECT_TRUE(planned(known, {1, 8, 100}, 1e6).seconds.covers(11'671));
}

}  // namespace pooled_test
}  // namespace parajoule::plan

#include "analysis/predict/plan/model.h"

#include <algorithm>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/testing/near.h"

namespace {
namespace model_test {

using namespace parajoule;
using plan::expect_near;
using plan::Model;
using plan::Pilots;
using plan::PredictedStep;
using plan::Setup;
using plan::Unknown;
using plan::Value;
using testing::HasSubstr;

PredictedStep told(const Model& model, const Setup& setup) {
  return std::get<PredictedStep>(model.step(setup));
}

Unknown not_told(const Model& model, const Setup& setup) {
  return std::get<Unknown>(model.step(setup));
}

// The expected numbers are those of an implementation in Python by other hands.

/// ResNet-50 on nodes with four A100 (published/resnet50_a100_runs.csv): a run is a step here.
Pilots a100() {
  return {.devices = 4,
          .waiting = {455},
          .full = {{256, {base::Seconds(1545.3), base::Watts{1'658'160 / 1545.3}}}},
          .nodes = 2,
          .wide = {{256, base::Seconds(1566.9)}}};
}

TEST(Model, TellsManyNodesByTwo) {
  const Model model(a100());
  const PredictedStep on_16 = told(model, {.nodes = 16, .batch = 256});
  expect_near(on_16.seconds, {1641.296777, 1514.399912, 2057.598937});
  expect_near(on_16.joules, {1701838.533717, 1601519.361993, 1912644.320472});
  expect_near(on_16.watts, {1036.886538, 910.047355, 1109.745734});
  const PredictedStep on_64 = told(model, {.nodes = 64, .batch = 256});
  expect_near(on_64.seconds, {1691.216615, 1526.315617, 2263.300636});
  expect_near(on_64.joules, {1724552.059993, 1612917.769410, 2002048.163627});
}

TEST(Model, TellsThePowerOfOtherBatchesWhoseTimeIsKnown) {
  const Model model({.devices = 4,
                     .waiting = {455},
                     .full = {{256, {base::Seconds(1545.3 / 2000), {1'658'160 / 1545.3}}},
                              {64, {base::Seconds(19743.3 / 125200), {24'964'920 / 19743.3}}}}});
  const auto watts = [&](std::int64_t batch, double seconds) {
    return std::get<Value>(model.watts(batch, base::Seconds(seconds)));
  };
  expect_near(watts(32, 1602.7875 / 15700), {1126.966777, 1056.062380, 1202.631721});
  expect_near(watts(128, 1529.49375 / 4000), {1093.837321, 1040.490246, 1149.919560});
  EXPECT_THAT(std::get<Unknown>(model.watts(512, base::Seconds(1))).pilot, HasSubstr("512"));
}

// BERT of NVIDIA's examples on DGX A100 (published/bert_nodes.csv).
TEST(Model, TellsLargeNodes) {
  const Model model({.devices = 8,
                     .full = {{256, {base::Seconds(256 / 569.125), {1}}}},
                     .nodes = 2,
                     .wide = {{256, base::Seconds(256 / 574.4375)}}});
  expect_near(told(model, {.nodes = 4, .batch = 256}).seconds, {0.452197, 0.430469, 0.515763});
  expect_near(told(model, {.nodes = 32, .batch = 256}).seconds, {0.472724, 0.431090, 0.613561});
}

TEST(Model, GivesBackWhatWasMeasured) {
  Pilots pilots = a100();
  pilots.full[64] = {base::Seconds(400), {1200}};
  pilots.wide[64] = base::Seconds(450);
  pilots.caps[300][64] = {base::Seconds(410), {1000}};
  const Model model(pilots);
  EXPECT_DOUBLE_EQ(told(model, {.batch = 64}).seconds.value, 400);
  EXPECT_DOUBLE_EQ(told(model, {.batch = 64}).watts.value, 1200);
  EXPECT_DOUBLE_EQ(told(model, {.nodes = 2, .batch = 64}).seconds.value, 450);
  EXPECT_DOUBLE_EQ(told(model, {.nodes = 2, .batch = 256}).seconds.value, 1566.9);
  EXPECT_DOUBLE_EQ(told(model, {.batch = 64, .cap = 300}).seconds.value, 410);
  EXPECT_DOUBLE_EQ(told(model, {.batch = 64, .cap = 300}).watts.value, 1000);
}

TEST(Model, HoldsOnASlowNetworkHoweverMuchThePassHides) {
  for (const double hiding : {0.0, 0.6, 1.0}) {
    // A sample takes a second, a sum 100.
    const auto step = [&](int batch) { return batch + std::max(0.0, 100 - hiding * batch); };
    for (const std::vector<int>& measured : {std::vector{16}, {64}, {16, 256}}) {
      Pilots pilots{.waiting = {30}, .nodes = 2};
      for (int batch = 16; batch <= 256; batch *= 2)
        pilots.full[batch] = {base::Seconds(batch), {100}};
      for (const int batch : measured) pilots.wide[batch] = base::Seconds(step(batch));
      for (int batch = 16; batch <= 256; batch *= 2) {
        const Value seconds = told(Model(pilots), {.nodes = 2, .batch = batch}).seconds;
        EXPECT_TRUE(seconds.covers(step(batch))) << hiding << " " << batch;
        if (hiding == 0 && measured.size() == 2) {
          EXPECT_LT(seconds.high / seconds.low, 1.05) << "two runs show that nothing is hidden";
        }
      }
    }
  }
}

TEST(Model, NamesThePilotRunThatIsMissing) {
  const Model model(a100());
  EXPECT_THAT(not_told(model, {.batch = 512}).why, HasSubstr("512 is outside"));
  EXPECT_THAT(not_told(model, {.batch = 512}).pilot, HasSubstr("a local batch of 512"));
  EXPECT_THAT(not_told(model, {.batch = 256, .cap = 250}).pilot, HasSubstr("a cap of 250 W"));
  EXPECT_THAT(not_told(model, {.nodes = 256, .batch = 256}).pilot, HasSubstr("4 nodes"));
  EXPECT_TRUE(std::holds_alternative<PredictedStep>(model.step({.nodes = 128, .batch = 256})));
}

TEST(Model, TellsNothingOfSeveralNodesByOneUnlessTheirNetworkIsFast) {
  Pilots pilots = a100();
  pilots.nodes = 1;
  pilots.wide.clear();
  const plan::Setup two{.nodes = 2, .batch = 256};
  EXPECT_THAT(not_told(Model(pilots), two).why, HasSubstr("speed of their network"));
  pilots.sum = base::Seconds(400);
  EXPECT_THAT(not_told(Model(pilots), two).why, HasSubstr("takes at least 2e+02 s"));
  EXPECT_THAT(not_told(Model(pilots), two).pilot, HasSubstr("two nodes"));
  pilots.sum = base::Seconds(200);
  EXPECT_DOUBLE_EQ(told(Model(pilots), two).seconds.value, 1545.3 * 1.015);
}

TEST(Model, IsLessSureOfEnergyWhereIdlePowerIsAGuess) {
  Pilots pilots = a100();
  const Value measured = told(Model(pilots), {.batch = 256}).joules;
  pilots.waiting_guessed = true;
  const Value guessed = told(Model(pilots), {.batch = 256}).joules;
  EXPECT_EQ(guessed.value, measured.value);
  EXPECT_GT(guessed.high, measured.high);
  EXPECT_LT(guessed.low, measured.low);
}

// The runs are from github.com/mlcommons/training_results_v4.0, smc-ac-power. A step stands for the
// node seconds of a whole run.
TEST(Model, CoversThePowerOfUnmeteredNodesThatWaitInCollectives) {
  struct Scaling {
    double seconds, watts;
    int nodes;
    double wide_seconds, wide_watts;
  };
  for (const Scaling& run : {Scaling{1694.5, 7144, 8, 318.9, 5811},
                             {1694.5, 7144, 64, 119, 5041},
                             {802.2, 6912, 8, 152.5, 5763},
                             {2172.5, 6892, 8, 378.9, 6142},
                             {641.7, 7250, 9, 97, 6357}}) {
    const base::Seconds wide(run.nodes * run.wide_seconds);
    const Model model({.devices = 8,
                       .waiting = {0.3 * run.watts},
                       .full = {{1, {base::Seconds(run.seconds), {run.watts}}}},
                       .nodes = run.nodes,
                       .wide = {{1, wide}}});
    const PredictedStep step = told(model, {.nodes = run.nodes, .batch = 1});
    EXPECT_TRUE(step.watts.covers(run.wide_watts)) << run.wide_watts;
    EXPECT_TRUE(step.joules.covers(run.wide_watts * wide.count())) << run.wide_watts;
  }
}

// BERT on an A40, from the traces of github.com/ml-energy/zeus.
TEST(Model, CoversASmallBatchThatACapSlowsLess) {
  Pilots pilots{
      .full = {{8, {base::Seconds(7.529), {262.8}}}, {16, {base::Seconds(14.746), {265.7}}}}};
  pilots.caps[150][16] = {base::Seconds(24.738), {145.2}};
  const PredictedStep step = told(Model(pilots), {.batch = 8, .cap = 150});
  EXPECT_TRUE(step.seconds.covers(11.058));
  EXPECT_TRUE(step.joules.covers(11.058 * 144.7));
}

TEST(Model, AsksForPilotRunsThatItCanUse) {
  Pilots pilots = a100();
  pilots.full[64] = {base::Seconds(400), {1200}};
  pilots.caps[300][64] = {base::Seconds(410), {1000}};
  pilots.nodes = 4;
  pilots.narrower[2][64] = base::Seconds(420);
  const Model model(pilots);
  EXPECT_EQ(model.narrowing_pilot({.batch = 128, .cap = 300}),
            "one full node with a local batch of 128, with and without a cap of 300 W");
  EXPECT_EQ(model.narrowing_pilot({.nodes = 8, .batch = 256, .cap = 300}),
            "one full node with a local batch of 256 and a cap of 300 W");
  EXPECT_EQ(model.narrowing_pilot({.nodes = 8, .batch = 64, .cap = 300}),
            "8 nodes with a local batch of 64, without a cap");
  EXPECT_EQ(model.narrowing_pilot({.nodes = 2, .batch = 64, .cap = 300}), "");
  EXPECT_EQ(model.narrowing_pilot({.nodes = 4, .batch = 256}), "");
}

TEST(Model, DoesNotMultiplyWhatTwoNodesGainedByChance) {
  const Model model(
      {.full = {{64, {base::Seconds(1), {200}}}}, .nodes = 2, .wide = {{64, base::Seconds(0.7)}}});
  EXPECT_DOUBLE_EQ(told(model, {.nodes = 2, .batch = 64}).seconds.value, 0.7);
  const Value four = told(model, {.nodes = 4, .batch = 64}).seconds;
  EXPECT_DOUBLE_EQ(four.value, 0.7 * 1.015);
  EXPECT_TRUE(four.covers(1.015)) << "as long as on one node";
}

}  // namespace model_test
}  // namespace

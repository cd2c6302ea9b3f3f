#include "metering/measure/training.h"

#include <cmath>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metering/measure/account.h"
#include "metering/measure/merge.h"
#include "metering/testing/made_up_reading.h"
#include "metering/testing/made_up_record.h"
#include "metering/testing/made_up_series.h"

namespace parajoule::measure {
namespace training_test {

using base::Seconds;
using energy::Label;
using energy::Quantity;
using energy::Series;
using testing::ElementsAre;
using testing::Field;

constexpr int steps = 12;

/// A rank whose steps take 0.8 s: it waits for data, needs 0.3 s, and waits for the other rank.
void add_rank(int rank, double wait, MadeUpNode& node) {
  const std::string process = "process." + std::to_string(rank);
  node.settings.push_back({process + ".rank", std::to_string(rank), "found"});
  double now = 5;
  const auto add = [&](const char* phase, double end) {
    node.phases.push_back(
        {.rank = rank, .name = phase, .begin = Seconds(now), .end = Seconds(end)});
    now = end;
  };
  for (int step = 0; step < steps; ++step) {
    const double begin = now;
    add("data_wait", now + wait);
    add("backward", now + 0.2);
    add("exposed_communication", begin + 0.7);
    now += 0.05;  // something else
    add("update", begin + 0.8);
    node.steps.push_back({.rank = rank,
                          .step = step,
                          .seconds = Seconds(now),
                          .samples = 32,
                          .loss = std::nan(""),
                          .sent_bytes = 0,
                          .waited = Seconds(0.5 - wait)});
  }
}

/// 100 W of a package, and 4 W of memory that is modelled.
MadeUpNode two_ranks() {
  MadeUpNode node;
  add_rank(0, 0.1, node);
  add_rank(1, 0.4, node);
  return node;
}

const PhaseUse& use_of(const Training& training, std::string_view phase) {
  const auto found = std::ranges::find(training.phases, phase, &PhaseUse::phase);
  EXPECT_NE(found, training.phases.end()) << phase;
  return *found;
}

TEST(Training, RanksShareWhatTheNodeDraws) {
  const store::TemporaryFolder folder;
  const Account account = account_of(store::Reader(made_record(folder, two_ranks())));
  ASSERT_TRUE(account.training);
  const Training& training = *account.training;
  EXPECT_EQ(training.steps(), steps);
  EXPECT_EQ(training.samples(), 2 * steps * 32);
  const PhaseUse& wait = use_of(training, "data_wait");
  EXPECT_NEAR(wait.time.count(), steps * (0.1 + 0.4), 1e-9);
  EXPECT_NEAR(wait.measured->value, steps * (0.1 + 0.4) * 100 / 2, 1e-3);
  EXPECT_NEAR(wait.modelled->value, steps * (0.1 + 0.4) * 4 / 2, 1e-3);
  EXPECT_NEAR(use_of(training, "other").time.count(), 2 * steps * 0.05, 1e-9);
  const PhaseUse step = training.step();
  EXPECT_NEAR(step.time.count(), 0.8, 1e-9);
  EXPECT_NEAR(step.measured->value, 80, 1e-3);
  EXPECT_TRUE(account.regions.empty());
}

TEST(Training, ASlowRankNeedsLongerWithoutWaiting) {
  const store::TemporaryFolder folder;
  const Account account = account_of(store::Reader(made_record(folder, two_ranks())));
  const auto slow = account.training->slowest();
  ASSERT_TRUE(slow);
  EXPECT_EQ(slow->rank, 1);
  EXPECT_NEAR((slow->step - slow->others).count(), 0.3, 1e-9);
  EXPECT_EQ(slow->phase, "data_wait");
  MadeUpNode alike;
  add_rank(0, 0.1, alike);
  add_rank(1, 0.1, alike);
  EXPECT_FALSE(account_of(store::Reader(made_record(folder, alike))).training->slowest());
}

TEST(Training, AGpuBelongsToItsRank) {
  std::map<int, std::vector<Series>> series;
  for (const auto& [name, watts] : {std::pair("GPU aa", 300.0), {"GPU bb", 60.0}}) {
    energy::Description gpu = energy::described(name, Quantity::power);
    gpu.covers = name;
    series[0].push_back(energy::follow(gpu, 20, 10, [watts](double) { return watts; }));
  }
  const energy::NodeAccount node = energy::account(series[0], {Seconds(0), Seconds(20)});
  const std::vector<store::Phase> phases = {
      {.rank = 0, .name = "forward", .begin = Seconds(2), .end = Seconds(6)},
      {.rank = 1, .name = "forward", .begin = Seconds(2), .end = Seconds(4)},
      {.rank = 1, .name = "backward", .begin = Seconds(4), .end = Seconds(6)}};
  const std::vector<store::Step> rows = two_ranks().steps;
  const auto training = training_of({{.process = 0, .rank = 0, .node = 0, .gpu = "aa"},
                                     {.process = 1, .rank = 1, .node = 0, .gpu = "bb"}},
                                    phases, rows, series, {{0, &node}});
  ASSERT_TRUE(training);
  EXPECT_NEAR(use_of(*training, "forward").measured->value, 4 * 300 + 2 * 60, 1);
  EXPECT_NEAR(use_of(*training, "backward").measured->value, 2 * 60, 1);
  EXPECT_FALSE(use_of(*training, "backward").modelled);
}

TEST(Training, IsKeptWhenNodesAreMerged) {
  const store::TemporaryFolder folder;
  MadeUpNode first = two_ranks();
  first.boot_id = "x";
  MadeUpNode second = two_ranks();
  second.boot_id = "y";
  second.settings = {{"process.0.rank", "2", "found"}, {"process.1.rank", "3", "found"}};
  const auto file = merge(std::vector{made_record(folder, first), made_record(folder, second)},
                          folder.path() / "merged");
  const Account account = account_of(store::Reader(*file));
  ASSERT_TRUE(account.training);
  EXPECT_THAT(account.training->ranks,
              ElementsAre(Field(&TrainingRank::rank, 0), Field(&TrainingRank::rank, 1),
                          Field(&TrainingRank::rank, 2), Field(&TrainingRank::rank, 3)));
  EXPECT_EQ(account.training->samples(), 4 * steps * 32);
  EXPECT_NEAR(account.training->step().measured->value, 160, 1e-3) << "of two nodes";
}

}  // namespace training_test
}  // namespace parajoule::measure

#include "metering/measure/training.h"

#include <cmath>
#include <functional>
#include <random>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "metering/measure/account.h"
#include "metering/measure/merge.h"
#include "metering/measure/region_files.h"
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
  const auto slow = account.training->slow;
  ASSERT_TRUE(slow);
  EXPECT_EQ(slow->rank, 1);
  EXPECT_NEAR((slow->step - slow->others).count(), 0.3, 1e-9);
  EXPECT_EQ(slow->phase, "data_wait");
  MadeUpNode alike;
  add_rank(0, 0.1, alike);
  add_rank(1, 0.1, alike);
  EXPECT_FALSE(account_of(store::Reader(made_record(folder, alike))).training->slow);
}

TEST(Training, ItsPhasesAddUpToTheCommand) {
  const store::TemporaryFolder folder;
  MadeUpNode node = two_ranks();
  node.begin = 2;
  const Account account = account_of(store::Reader(made_record(folder, node)));
  const Training& training = *account.training;
  EXPECT_EQ(training.phases.front().phase, "start");
  EXPECT_NEAR(training.phases.front().measured->value, 3 * 100, 1e-3);
  EXPECT_EQ(training.phases.back().phase, "end");
  double joules = 0;
  for (const PhaseUse& use : training.phases) joules += use.measured->value;
  EXPECT_NEAR(joules, account.totals.measured->energy().value, 1e-3);
  EXPECT_NEAR(training.step().time.count(), 0.8, 1e-9);
}

/// What a rank does in a step before it joins the all-reduce.
struct Work {
  double compute = 0.1;
  std::string pause = "evaluation";
  double paused = 0;
  bool local = false;  ///< The step has no all-reduce.
};

/// Two ranks that meet in each step, for an all-reduce of 10 ms.
Training in_step(int count, const std::function<Work(int rank, int step)>& work_of,
                 std::vector<TrainingRank> ranks = {{.process = 0, .rank = 0, .node = 0},
                                                    {.process = 1, .rank = 1, .node = 0}}) {
  std::vector<store::Phase> phases;
  std::vector<store::Step> rows;
  std::vector<Seconds> clocks(2, Seconds(1));
  for (int step = 0; step < count; ++step) {
    const std::vector<Work> works = {work_of(0, step), work_of(1, step)};
    const auto time = [](const Work& work) { return Seconds(work.paused + work.compute); };
    const Seconds met = std::max(clocks[0] + time(works[0]), clocks[1] + time(works[1]));
    for (int rank = 0; rank < 2; ++rank) {
      const Work& work = works[std::size_t(rank)];
      Seconds& now = clocks[std::size_t(rank)];
      const Seconds end = (work.local ? now + time(work) : met) + Seconds(0.01);
      phases.push_back({rank, work.pause, now, now + Seconds(work.paused)});
      phases.push_back({rank, "backward", now + Seconds(work.paused), now + time(work)});
      phases.push_back({rank, "exposed_communication", now + time(work), end});
      rows.push_back(
          {rank, step, end, rank == 1 && ranks[1].stage ? 0 : 8, 0, 0, end - now - time(work)});
      now = end;
    }
  }
  const energy::NodeAccount node{.span = {Seconds(0), clocks[0]}, .sources = {}, .totals = {}};
  return training_of(std::move(ranks), phases, rows, {{0, {}}}, {{0, &node}}).value();
}

double waited(const Training& training, Cause cause) {
  return training.waiting.contains(cause) ? training.waiting.at(cause).time.count() : 0;
}

TEST(Waiting, IsDividedByItsCause) {
  const Training training = in_step(40, [](int rank, int step) -> Work {
    if (rank == 0 && step % 10 == 5) return {.paused = 1};
    if (rank == 1 && step == 7) return {.pause = "checkpoint", .paused = 0.5};
    if (step == 8) return {.paused = 3};  // nobody waits for an evaluation of all ranks
    return {.compute = rank == 1 && step == 9 ? 0.3 : 0.1};
  });
  EXPECT_NEAR(waited(training, Cause::evaluation), 4, 1e-6);
  EXPECT_NEAR(waited(training, Cause::checkpoint), 0.5, 1e-6);
  EXPECT_NEAR(waited(training, Cause::slow_rank), 0.2, 1e-6);
  EXPECT_NEAR(waited(training, Cause::network), 2 * 40 * 0.01, 1e-6);
  EXPECT_FALSE(training.slow);
  EXPECT_NEAR(training.step().time.count(), 0.11 + 0.2 / 40, 1e-6) << "without any rank's pauses";
}

TEST(Waiting, ForAPauseMayComeSomeLocalStepsLater) {
  const Training training = in_step(40, [](int rank, int step) {
    Work work{.local = step % 10 != 9};
    if (rank == 0 && step == 10) work.paused = 2;
    if (rank == 0 && step == 13) work = {.pause = "checkpoint", .paused = 0.5, .local = true};
    if (rank == 0 && step == 25) work.compute = 0.4;
    return work;
  });
  EXPECT_NEAR(waited(training, Cause::evaluation), 2, 1e-6);
  EXPECT_NEAR(waited(training, Cause::checkpoint), 0.5, 1e-6);
  EXPECT_NEAR(waited(training, Cause::slow_rank), 0.3, 1e-6);
}

TEST(Waiting, HasNoKnownCauseWithoutAllRanks) {
  const Training training = in_step(20, [](int, int) { return Work{}; },
                                    {{.process = 0, .rank = 0, .node = 0, .ranks = 4},
                                     {.process = 1, .rank = 1, .node = 0, .ranks = 4}});
  EXPECT_NEAR(waited(training, Cause::unknown), 2 * 20 * 0.01, 1e-6);
  EXPECT_EQ(training.waiting.size(), 1U);
}

TEST(Waiting, OfAPipelineIsItsBubble) {
  const Training training = in_step(20, [](int, int) { return Work{}; },
                                    {{.process = 0, .rank = 0, .node = 0, .stage = 0},
                                     {.process = 1, .rank = 1, .node = 0, .stage = 1}});
  EXPECT_NEAR(waited(training, Cause::pipeline), 2 * 20 * 0.01, 1e-6);
  EXPECT_EQ(training.samples(), 20 * 8);
}

/// Of 200 runs on a busy machine, in which a rank loses half its core for ten steps at a time.
int named_slow(double factor) {
  int named = 0;
  for (unsigned seed = 0; seed < 200; ++seed) {
    std::mt19937 random(seed);
    std::vector<double> load(2);
    const Training training = in_step(200, [&](int rank, int step) {
      double& own = load[std::size_t(rank)];
      if (step % 10 == 0) own = 1 + double(random() % 1000) / 1000;
      return Work{.compute = 0.1 * own * (rank == 1 ? factor : 1)};
    });
    named += training.slow ? 1 : 0;
  }
  return named;
}

TEST(SlowRank, IsNotNamedByChance) {
  EXPECT_LE(named_slow(1), 2);
  EXPECT_GE(named_slow(1.8), 180);
}

TEST(Steps, LackSamplesAndTokensIfOneDoes) {
  const auto told = [](std::string_view text) { return regions_in(text, 0, Seconds(9)); };
  EXPECT_EQ(told("S 1 4 0 40\nS 2 0 0 0\nS 3 4 0 40\n").tokens, 80);
  EXPECT_EQ(told("S 1 4 0 40\nS 2 4 0\n").tokens, 0);
  const ToldRegions unknown = told("S 1 4 0 40\nS 2 ? 0 40\n");
  EXPECT_EQ(unknown.steps.size(), 2U);
  EXPECT_THAT(unknown.steps, testing::Each(Field(&store::Step::samples, 0)));
  EXPECT_EQ(unknown.tokens, 80);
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
  for (MadeUpNode* node : {&first, &second})
    for (const char* key : {"process.0.tokens", "process.1.tokens"})
      node->settings.push_back({key, "5000000000", "found"});
  const auto file = merge(std::vector{made_record(folder, first), made_record(folder, second)},
                          folder.path() / "merged");
  const Account account = account_of(store::Reader(*file));
  ASSERT_TRUE(account.training);
  EXPECT_THAT(account.training->ranks,
              ElementsAre(Field(&TrainingRank::rank, 0), Field(&TrainingRank::rank, 1),
                          Field(&TrainingRank::rank, 2), Field(&TrainingRank::rank, 3)));
  EXPECT_EQ(account.training->samples(), 4 * steps * 32);
  EXPECT_EQ(account.training->tokens(), 20'000'000'000);
  EXPECT_NEAR(account.training->step().measured->value, 160, 1e-3) << "of two nodes";
}

TEST(Training, IsNotMergedWithACopyOfItself) {
  const store::TemporaryFolder folder;
  const auto file = made_record(folder, two_ranks());
  EXPECT_THAT(
      [&] {
        merge(std::vector{file, file}, folder.path() / "merged");
      },
      testing::ThrowsMessage<base::Error>(testing::HasSubstr("same steps of rank 0")));
}

TEST(Training, CountsOnceWhatMergedNodesShare) {
  const store::TemporaryFolder folder;
  MadeUpNode first = two_ranks(), second = two_ranks();
  second.boot_id += "another";
  second.settings = {{"process.0.rank", "2", "found"}, {"process.1.rank", "3", "found"}};
  for (MadeUpNode* node : {&first, &second})
    for (const std::string process : {"process.0", "process.1"}) {
      node->settings.push_back({process + ".tokens", "500", "found"});
      for (const char* fact : {".seen.inputs", ".seen.sums"})
        node->settings.push_back({process + fact, process, "found"});
    }
  const auto file = merge(std::vector{made_record(folder, first), made_record(folder, second)},
                          folder.path() / "merged");
  const Account account = account_of(store::Reader(*file));
  ASSERT_TRUE(account.training);
  EXPECT_EQ(account.training->samples(), 2 * steps * 32);
  EXPECT_EQ(account.training->tokens(), 1000);
}

}  // namespace training_test
}  // namespace parajoule::measure

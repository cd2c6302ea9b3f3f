#include "analysis/run/training.h"

#include <cmath>
#include <functional>
#include <random>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/run/loading.h"
#include "analysis/run/wording.h"
#include "base/error.h"
#include "metering/lines/region_files.h"
#include "metering/measure/merge.h"
#include "metering/measure/sharing.h"
#include "metering/testing/made_up_record.h"

namespace parajoule::run {
namespace training_test {

using base::Seconds;
using testing::ElementsAre;
using testing::Field;

constexpr int steps = 12;

/// A rank whose steps take 0.8 s: it waits for data, needs 0.3 s, and waits for the other rank.
void add_rank(int rank, double wait, measure::MadeUpNode& node) {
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
measure::MadeUpNode two_ranks() {
  measure::MadeUpNode node;
  add_rank(0, 0.1, node);
  add_rank(1, 0.4, node);
  return node;
}

TEST(Training, RanksShareWhatTheNodeDraws) {
  const store::TemporaryFolder folder;
  const run::Run run = load_run(store::Reader(measure::made_record(folder, two_ranks())));
  ASSERT_TRUE(run.training);
  const Training& training = *run.training;
  EXPECT_EQ(training.steps, steps);
  EXPECT_EQ(training.samples, 2 * steps * 32);
  const Cost& wait = training.whole[Activity::data_wait];
  EXPECT_NEAR(wait.time.count(), steps * (0.1 + 0.4), 1e-9);
  EXPECT_NEAR(wait.measured.value, steps * (0.1 + 0.4) * 100 / 2, 1e-3);
  EXPECT_NEAR(wait.modelled.value, steps * (0.1 + 0.4) * 4 / 2, 1e-3);
  EXPECT_NEAR(training.whole[Activity::between_steps].time.count(), 2 * steps * 0.05, 1e-9);
  const Cost step = training.step();
  EXPECT_NEAR(step.time.count(), 0.8, 1e-9);
  EXPECT_NEAR(step.measured.value, 80, 1e-3);
  EXPECT_TRUE(run.regions.empty());
}

TEST(Training, ASlowRankNeedsLongerWithoutWaiting) {
  const store::TemporaryFolder folder;
  const run::Run run = load_run(store::Reader(measure::made_record(folder, two_ranks())));
  const auto slow = run.training->slowest();
  ASSERT_TRUE(slow);
  EXPECT_EQ(slow->rank, 1);
  EXPECT_NEAR((slow->step - slow->others_step).count(), 0.3, 1e-9);
  EXPECT_EQ(slow->activity, Activity::data_wait);
  measure::MadeUpNode alike;
  add_rank(0, 0.1, alike);
  add_rank(1, 0.1, alike);
  EXPECT_FALSE(load_run(store::Reader(measure::made_record(folder, alike))).training->slowest());
}

TEST(Training, ItsPhasesAddUpToTheCommand) {
  const store::TemporaryFolder folder;
  measure::MadeUpNode node = two_ranks();
  node.begin = 2;
  const run::Run run = load_run(store::Reader(measure::made_record(folder, node)));
  const Training& training = *run.training;
  EXPECT_NEAR(training.whole[Activity::start].measured.value, 3 * 100, 1e-3);
  const double joules = training.whole.total().measured.value;
  EXPECT_NEAR(joules, run.whole.totals.measured->energy().value, 1e-3);
  EXPECT_NEAR(training.step().time.count(), 0.8, 1e-9);
}

/// What a rank does in a step before it joins the all-reduce.
struct Work {
  double compute = 0.1;
  std::string pause = "evaluation";
  double paused = 0;
  bool local = false;  ///< The step has no all-reduce.
  double late = 0;     ///< It begins so much later.
};

/// Two ranks that meet in each step, for an all-reduce of 10 ms.
Training in_step(int count, const std::function<Work(int rank, int step)>& work_of,
                 std::vector<measure::TrainingRank> ranks = {
                     {.process = 0, .rank = 0, .node = 0}, {.process = 1, .rank = 1, .node = 0}}) {
  std::vector<store::Phase> phases;
  std::vector<store::Step> rows;
  std::vector<Seconds> clocks(2, Seconds(1));
  for (int step = 0; step < count; ++step) {
    const std::vector<Work> works = {work_of(0, step), work_of(1, step)};
    const auto time = [](const Work& work) { return Seconds(work.paused + work.compute); };
    for (const std::size_t rank : {0, 1}) clocks[rank] += Seconds(works[rank].late);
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
  // The rows bypass the record, because hundreds of such trainings are made.
  static const store::TemporaryFolder folder;
  static const store::Reader record(measure::made_record(folder, {}));
  RecordRows all{.record = record, .program = std::move(ranks)};
  measure::count_once(all.program, {});
  for (const store::Phase& phase : phases) all.processes[phase.rank].phases.push_back(phase);
  for (const store::Step& step : rows) all.processes[step.rank].steps.push_back({step});
  for (auto& [number, process] : all.processes) process.sort_and_sum();
  run::Run run{};
  run.header = record.run();
  run.whole = {{Seconds(0), clocks[0]}};
  load_ranks(all, run);
  load_attribution(all, run);
  return *run.training;
}

double waited(const Training& training, Activity cause) {
  return training.whole[cause].time.count();
}

TEST(Waiting, OfASlowLinkIsNotBlamedOnOtherRanks) {
  WaitFold fold(2, WaitFold::Pace::own);
  const StepTimes step[] = {{.whole = Seconds(2), .waited = Seconds(1)},
                            {.whole = Seconds(4), .waited = Seconds(3)}};
  Attribution waits;
  fold.add(step, [&](std::size_t, Wait wait) { waits[wait.cause].time += wait.time; });
  EXPECT_EQ(waits[Activity::wait_network].time, Seconds(4));
}

std::vector<std::string> titles_of(const Training& training) {
  std::vector<std::string> titles;
  run::Run run{};
  run.training = training;
  for (const Finding& finding : diagnose(run)) titles.push_back(finding.title);
  return titles;
}

TEST(Waiting, ForALateStartIsNoPartOfLocalStepsOrOfALongFirstStep) {
  for (const int period : {1, 5}) {
    const double first = period == 1 ? 5 : 0.1;
    const Training training = in_step(30, [&](int rank, int step) {
      return Work{.compute = step == 0 ? first : 0.1,
                  .local = (step + 1) % period != 0,
                  .late = step == 0 ? 3.0 * rank : 0};
    });
    EXPECT_NEAR(waited(training, Activity::wait_start), 3, 1e-6);
    EXPECT_NEAR(waited(training, Activity::wait_slow_rank), 0, 1e-6);
  }
}

TEST(SlowRank, IsNamedAlsoIfItsLoaderDelaysItMore) {
  const Training training =
      in_step(30, [](int rank, int) { return rank == 1 ? Work{1.4, "data_wait", 0.45} : Work{1}; });
  EXPECT_THAT(titles_of(training), ElementsAre("data wait on rank 1", "slow rank 1"));
}

TEST(Training, IsInDoubtIfItsRowsDoNotFit) {
  const auto doubts = [](const auto& change) {
    const store::TemporaryFolder folder;
    measure::MadeUpNode node = two_ranks();
    change(node);
    return doubts_about(load_run(store::Reader(measure::made_record(folder, node))));
  };
  const auto says = [](const char* text) { return ElementsAre(testing::HasSubstr(text)); };
  EXPECT_THAT(doubts([](auto&) {}), testing::IsEmpty());
  EXPECT_THAT(doubts([](auto& node) { node.phases.clear(); }), says("without phases"));
  EXPECT_THAT(doubts([](auto& node) { node.steps[3].waited *= 1000; }), says("in seconds"));
  const auto late_command = [](auto& node) { node.begin = 14.9; };
  EXPECT_THAT(doubts(late_command), says("outside the run"));
  const auto dead_rank = [](auto& node) {
    node.steps.resize(steps + 3);
    node.phases.resize(4 * node.steps.size());
  };
  EXPECT_THAT(doubts(dead_rank), says("rank 1 stopped early"));
}

TEST(Waiting, IsDividedByItsCause) {
  const Training training = in_step(40, [](int rank, int step) -> Work {
    if (rank == 0 && step % 10 == 5) return {.paused = 1};
    if (rank == 1 && step == 7) return {.pause = "checkpoint", .paused = 0.5};
    if (step == 8) return {.paused = 3};  // nobody waits for an evaluation of all ranks
    return {.compute = rank == 1 && step == 9 ? 0.3 : 0.1};
  });
  EXPECT_NEAR(waited(training, Activity::wait_evaluation), 4, 1e-6);
  EXPECT_NEAR(waited(training, Activity::wait_checkpoint), 0.5, 1e-6);
  EXPECT_NEAR(waited(training, Activity::wait_slow_rank), 0.2, 1e-6);
  EXPECT_NEAR(waited(training, Activity::wait_network), 2 * 40 * 0.01, 1e-6);
  EXPECT_FALSE(training.slowest());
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
  EXPECT_NEAR(waited(training, Activity::wait_evaluation), 2, 1e-6);
  EXPECT_NEAR(waited(training, Activity::wait_checkpoint), 0.5, 1e-6);
  EXPECT_NEAR(waited(training, Activity::wait_slow_rank), 0.3, 1e-6);
}

TEST(Waiting, HasNoKnownCauseWithoutAllRanks) {
  const Training training = in_step(20, [](int, int) { return Work{}; },
                                    {{.process = 0, .rank = 0, .node = 0, .ranks = 4},
                                     {.process = 1, .rank = 1, .node = 0, .ranks = 4}});
  EXPECT_NEAR(waited(training, Activity::wait_unknown), 2 * 20 * 0.01, 1e-6);
  EXPECT_FALSE(training.whole.has(Activity::wait_network));
}

TEST(Waiting, OfAPipelineIsItsBubble) {
  const Training training = in_step(20, [](int, int) { return Work{}; },
                                    {{.process = 0, .rank = 0, .node = 0, .stage = 0},
                                     {.process = 1, .rank = 1, .node = 0, .stage = 1}});
  EXPECT_NEAR(waited(training, Activity::wait_pipeline), 2 * 20 * 0.01, 1e-6);
  EXPECT_EQ(training.samples, 20 * 8);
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
    named += training.slowest() ? 1 : 0;
  }
  return named;
}

TEST(SlowRank, IsNotNamedByChance) {
  EXPECT_LE(named_slow(1), 2);
  EXPECT_GE(named_slow(1.8), 180);
}

TEST(Steps, LackSamplesAndTokensIfOneDoes) {
  const auto told = [](std::string_view text) { return lines::regions_in(text, 0, Seconds(9)); };
  EXPECT_EQ(told("S 1 4 0 40\nS 2 0 0 0\nS 3 4 0 40\n").tokens, 80);
  EXPECT_EQ(told("S 1 4 0 40\nS 2 4 0\n").tokens, 0);
  const lines::ToldRegions unknown = told("S 1 4 0 40\nS 2 ? 0 40\n");
  EXPECT_EQ(unknown.steps.size(), 2U);
  EXPECT_THAT(unknown.steps, testing::Each(Field(&store::Step::samples, 0)));
  EXPECT_EQ(unknown.tokens, 80);
}

TEST(Training, IsKeptWhenNodesAreMerged) {
  const store::TemporaryFolder folder;
  measure::MadeUpNode first = two_ranks();
  first.boot_id = "x";
  measure::MadeUpNode second = two_ranks();
  second.boot_id = "y";
  second.settings = {{"process.0.rank", "2", "found"}, {"process.1.rank", "3", "found"}};
  for (measure::MadeUpNode* node : {&first, &second})
    for (const char* key : {"process.0.tokens", "process.1.tokens"})
      node->settings.push_back({key, "5000000000", "found"});
  const auto file = measure::merge(
      std::vector{measure::made_record(folder, first), measure::made_record(folder, second)},
      folder.path() / "merged");
  const run::Run run = load_run(store::Reader(*file));
  ASSERT_TRUE(run.training);
  EXPECT_THAT(run.training->ranks, ElementsAre(Field(&Rank::rank, 0), Field(&Rank::rank, 1),
                                               Field(&Rank::rank, 2), Field(&Rank::rank, 3)));
  EXPECT_EQ(run.training->samples, 4 * steps * 32);
  EXPECT_EQ(run.training->tokens, 20'000'000'000);
  EXPECT_NEAR(run.training->step().measured.value, 160, 1e-3) << "of two nodes";
}

TEST(Training, IsNotMergedWithACopyOfItself) {
  const store::TemporaryFolder folder;
  const auto file = measure::made_record(folder, two_ranks());
  EXPECT_THAT([&] { measure::merge(std::vector{file, file}, folder.path() / "merged"); },
              testing::ThrowsMessage<base::Error>(testing::HasSubstr("same steps of rank 0")));
}

TEST(Training, CountsOnceWhatMergedNodesShare) {
  const store::TemporaryFolder folder;
  measure::MadeUpNode first = two_ranks(), second = two_ranks();
  second.boot_id += "another";
  second.settings = {{"process.0.rank", "2", "found"}, {"process.1.rank", "3", "found"}};
  for (measure::MadeUpNode* node : {&first, &second})
    for (const std::string process : {"process.0", "process.1"}) {
      node->settings.push_back({process + ".tokens", "500", "found"});
      for (const char* fact : {".seen.inputs", ".seen.sums"})
        node->settings.push_back({process + fact, process, "found"});
    }
  const auto file = measure::merge(
      std::vector{measure::made_record(folder, first), measure::made_record(folder, second)},
      folder.path() / "merged");
  const run::Run run = load_run(store::Reader(*file));
  ASSERT_TRUE(run.training);
  EXPECT_EQ(run.training->samples, 2 * steps * 32);
  EXPECT_EQ(run.training->tokens, 1000);
}

}  // namespace training_test
}  // namespace parajoule::run

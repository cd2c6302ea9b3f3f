#include "metering/saving/step_log.h"

#include <cmath>
#include <functional>
#include <span>
#include <utility>

#include <gtest/gtest.h>

namespace parajoule::saving::step_log_test {

/// One rank, whose steps are told as they end. Every window is planned as soon as it may be.
class Training {
 public:
  void step(double seconds, double size = 0) {
    const double end = now + seconds;
    while (now + 0.1 < end) look(now + 0.1);
    log.add(0, {.end = end, .size = size});
    look(end);
  }

  void run(int steps, const std::function<double(int)>& seconds_at) {
    for (int number = 0; number < steps; ++number) step(seconds_at(number));
  }

  /// The wait comes first.
  void step_with(Phase phase, double phase_seconds, double other_seconds) {
    log.add_phase(0, phase, now, now + phase_seconds);
    step(phase_seconds + other_seconds);
  }

  StepLog log;
  double now = 0, paused_seconds = 0;
  std::vector<NodeWindow> windows;
  WindowPlan next{.begins_round = true};

 private:
  void look(double moment) {
    if (paused_) paused_seconds += moment - now;
    now = moment;
    if (!is_planned_ && !log.has_begun(1)) return;
    if (std::exchange(paused_, log.pauses(now)) != paused_) log.followed(now);
    const auto window = is_planned_ ? log.cut() : std::nullopt;
    if (window) windows.push_back(*window);
    if (window || !std::exchange(is_planned_, true)) log.plan(next, now);
  }

  bool is_planned_ = false, paused_ = false;
};

double seconds_of(const NodeWindow& window) { return window.end - window.settled; }

TEST(StepLog, CutsWholePeriods) {
  // In a period of 30 steps, rank 1 is ahead by 0.6 s in the end, and the average takes 3 s.
  StepLog log;
  log.set_period(30);
  double now = 0;
  int windows = 0;
  for (int step = 1; step < 1000; ++step) {
    const bool averages = step % 30 == 0;
    now += averages ? 3.1 : 0.1;
    ASSERT_FALSE(step > 70 && log.pauses(now));
    log.add(0, {now, averages ? 3.0 : 0});
    log.add(1, {now - 0.02 * (step % 30), averages ? 3.6 : 0});
    if (step % 200 == 67) log.plan({.follows_switch = true}, now);
    if (step > 67) log.pauses(now);
    const auto window = step > 70 ? log.cut() : std::nullopt;
    if (!window) continue;
    ++windows;
    EXPECT_NEAR(seconds_of(*window) / window->settled_steps, 0.2, 1e-9);
    EXPECT_NEAR((window->end - window->begin) / window->steps, 0.2, 1e-9);
    EXPECT_NEAR(window->waits[1] - window->waits[0], 0.1, 1e-9);
  }
  EXPECT_GT(windows, 8);
}

TEST(StepLog, CountsTheStepsOfASlowerRankWithoutRounding) {
  StepLog log;
  int windows = 0;
  for (int step = 1; step < 500; ++step) {
    const double now = 0.3 * step;
    log.add(0, {now});
    if (step % 3 == 0) log.add(1, {now});
    if (step == 60) log.plan({}, now);
    if (step <= 60 || log.pauses(now)) continue;
    const auto window = log.cut();
    if (!window) continue;
    ++windows;
    EXPECT_NEAR(seconds_of(*window) / window->settled_work, 0.45, 1e-6);
  }
  EXPECT_GT(windows, 20);
}

TEST(StepLog, TakesAFewSmallWaitsForNoStarvation) {
  Training job;
  for (int number = 0; number < 200; ++number)
    job.step_with(Phase::data_wait, number >= 50 && number < 54 ? 0.05 : 0.001, 0.5);
  ASSERT_GT(job.windows.size(), 15);
  for (const NodeWindow& window : job.windows) EXPECT_EQ(window.burst, 0);
}

TEST(StepLog, GivesSortedBatchesTheirWork) {
  Training job;
  for (int number = 0; number < 500; ++number)
    job.step(0.7 - 0.01 * (number % 50), 700 - 10 * (number % 50));
  ASSERT_GT(job.windows.size(), 40);
  const double pace = seconds_of(job.windows.back()) / job.windows.back().settled_work;
  for (const NodeWindow& window : std::span(job.windows).last(35)) {
    EXPECT_NEAR(seconds_of(window) / window.settled_work / pace, 1, 0.002);
    EXPECT_LT(seconds_of(window), usual_window + 0.71);
  }
  EXPECT_EQ(job.paused_seconds, 0);
}

TEST(StepLog, CutsWholeCyclesOfGenerationAndUpdates) {
  Training job;
  job.next.follows_switch = true;
  job.run(16, [](int number) { return number % 4 == 0 ? 10 : 2; });
  job.windows.clear();
  job.paused_seconds = 0;
  job.run(80, [](int number) { return number % 4 == 0 ? 10 : 2; });
  ASSERT_GT(job.windows.size(), 12);
  for (const NodeWindow& window : job.windows) {
    EXPECT_NEAR(seconds_of(window), 16, 1e-6);
    EXPECT_NEAR((window.end - window.begin) / window.work, 4, 1e-6);
  }
  EXPECT_EQ(job.paused_seconds, 0);
}

TEST(StepLog, GrowsWindowsWithTheNoise) {
  const auto last_window = [](double spread) {
    Training job;
    job.run(1000, [=](int number) { return 4 + spread * std::sin(number * number); });
    return seconds_of(job.windows.back());
  };
  EXPECT_LT(last_window(0.04), 9);
  EXPECT_GT(last_window(0.6), 40);
}

TEST(StepLog, KeepsWindowsShortWhenStepsGetLonger) {
  Training job;
  job.run(1800, [](int number) { return number < 1500 ? 0.02 : 0.5; });
  for (std::size_t i = 1; i < job.windows.size(); ++i)
    EXPECT_LT(job.windows[i].end - job.windows[i - 1].end, 5 * usual_window);
  EXPECT_GT(job.windows.back().end, job.now - 2 * usual_window);
}

TEST(StepLog, EndsAWindowAtAPauseAndCountsItsFirstMoments) {
  Training job;
  job.run(23, [](int) { return 0.5; });
  job.windows.clear();
  const double pause = job.now;
  job.step(60);
  ASSERT_EQ(job.windows.size(), 1);
  EXPECT_EQ(job.windows[0].end, pause);
  EXPECT_LT(job.windows[0].filled, 0.7);
  EXPECT_NEAR(job.windows[0].interrupted + job.paused_seconds, 60, 1e-6);
  EXPECT_LT(job.windows[0].interrupted, 2);
  job.run(12, [](int) { return 0.5; });
  ASSERT_EQ(job.windows.size(), 2);
  EXPECT_EQ(job.windows[1].begin, pause + 60);
  EXPECT_EQ(job.windows[1].settled, pause + 61);
  EXPECT_FALSE(job.log.add(0, {pause}));
}

TEST(StepLog, KeepsAStepThatTheLimitsHaveSlowedButNoToldEvaluation) {
  for (const bool is_told : {false, true}) {
    Training job;
    job.run(20, [](int) { return 10; });
    job.next = {.depth = 0.5, .follows_switch = true};
    job.run(3, [](int) { return 10; });
    job.windows.clear();
    job.step_with(Phase::interlude, is_told ? 8 : 0, is_told ? 10 : 18);
    job.run(3, [](int) { return 10; });
    double interrupted = 0;
    for (const NodeWindow& window : job.windows) interrupted += window.interrupted;
    EXPECT_NEAR(interrupted, is_told ? 8 : 0, 1e-6);
  }
}

TEST(StepLog, StartsAReferenceWindowOnlyWhenAStarvedLoaderIsEmpty) {
  Training job;
  const auto starve = [&](int steps) {
    for (int number = 0; number < steps; ++number)
      job.step_with(Phase::data_wait, number % 4 == 0 ? 0.4 : 0, 0.5);
  };
  starve(60);
  job.next = {.depth = 0.3, .follows_switch = true};
  job.run(60, [](int) { return 0.7; });
  job.next = {.follows_switch = true};
  for (job.windows.clear(); job.windows.empty();) job.step(0.7);
  job.run(40, [](int) { return 0.5; });
  ASSERT_EQ(job.windows.size(), 1);
  starve(16);
  ASSERT_EQ(job.windows.size(), 2);
  EXPECT_NEAR(seconds_of(job.windows[1]) / job.windows[1].settled_work, 0.6, 1e-6);
  EXPECT_GT(job.windows[1].steps, 40);
}

TEST(StepLog, LeavesTheLimitsLiftedWhileNoWindowFitsBetweenPauses) {
  Training job;
  job.run(3000, [](int) { return 1; });
  job.next.follows_switch = true;
  const double begin = job.now;
  // The pauses keep growing, so no model takes them for ordinary steps.
  job.run(300, [](int number) { return number % 2 == 0 ? 1 : 5 + number * (number % 3); });
  double measured = 0;
  for (const NodeWindow& window : job.windows)
    if (window.end > begin)
      measured += window.end - window.begin + window.cut_off + window.interrupted;
  EXPECT_GT((measured + job.paused_seconds) / (job.now - begin), 0.97);
}

TEST(StepLog, StaysSmallWhileARankIsSilentAndGoesOnAfterwards) {
  StepLog log;
  for (int now = 0; now < 100'000; ++now) {
    log.add(0, {double(now)});
    if (now <= 10 || now >= 99'980) log.add(1, {double(now)});
    if (now == 10) log.plan({}, now);
    if (now > 10) {
      ASSERT_EQ(log.pauses(now), now > 12 && now < 99'980) << now;
    }
  }
  EXPECT_LT(log.size(), 20'000);
  const NodeWindow window = log.cut().value_or(NodeWindow{});
  EXPECT_EQ(window.begin, 99'980);
  EXPECT_EQ(window.settled_steps, 4);
  EXPECT_LT(window.cut_off + window.interrupted, 10);
}

TEST(StepLog, StaysSmallInALongJob) {
  Training job;
  job.run(30'000, [](int) { return 0.05; });
  EXPECT_LT(job.log.size(), 5000);
}

}  // namespace parajoule::saving::step_log_test

#include "metering/saving/step_log.h"

#include <gtest/gtest.h>

namespace parajoule::saving::step_log_test {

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
    log.add(0, now, averages ? 3 : 0);
    log.add(1, now - 0.02 * (step % 30), averages ? 3.6 : 0);
    if (step % 200 == 67) log.switched(now);
    const auto window = step > 70 ? log.cut() : std::nullopt;
    if (!window) continue;
    ++windows;
    EXPECT_NEAR((window->end - window->settled) / window->settled_steps, 0.2, 1e-9);
    EXPECT_NEAR((window->end - window->begin) / window->steps, 0.2, 1e-9);
    EXPECT_NEAR(window->waits[1] - window->waits[0], 0.1, 1e-9);
  }
  EXPECT_GT(windows, 8);
}

TEST(StepLog, KeepsWindowsShortWhenStepsGetLonger) {
  StepLog log;
  double now = 0, last_cut = 0;
  for (int step = 0; now < 200; ++step) {
    log.add(0, now += now < 30 ? 0.02 : 0.6, 0);
    if (step == 250) log.switched(now);
    if (step > 250 && log.cut()) last_cut = now;
    ASSERT_LT(now - last_cut, 5 * usual_window);
  }
}

TEST(StepLog, StaysSmallWhileARankIsSilentAndGoesOnAfterwards) {
  StepLog log;
  for (int now = 0; now < 100'000; ++now) {
    log.add(0, now, 0);
    if (now <= 10 || now >= 99'980) log.add(1, now, 0);
    if (now == 10 || now == 99'980) log.switched(now);
    if (now > 10) log.pauses(now);
  }
  EXPECT_LT(log.size(), 20'000);
  const NodeWindow window = log.cut().value_or(NodeWindow{});
  EXPECT_EQ(window.begin, 99'980);
  EXPECT_EQ(window.settled_steps, 4);
  EXPECT_LT(window.cut_off + window.interrupted, 10);
}

TEST(StepLog, LeavesOutAPause) {
  StepLog log;
  const auto train = [&](int from, int to) {
    for (int half = 2 * from; half <= 2 * to; ++half) log.add(0, half / 2.0, 0);
  };
  train(0, 10);
  ASSERT_TRUE(log.has_begun(1));
  log.switched(10);
  train(11, 13);
  EXPECT_FALSE(log.pauses(15));
  EXPECT_TRUE(log.pauses(17));
  log.lifted(18);
  train(60, 61);
  EXPECT_FALSE(log.pauses(61));
  log.switched(61);
  train(62, 70);
  const NodeWindow window = log.cut().value_or(NodeWindow{});
  EXPECT_EQ(window.begin, 61);
  EXPECT_EQ(window.settled, 62);
  EXPECT_EQ(window.end, 66);
  EXPECT_EQ(window.interrupted, 5);
  EXPECT_EQ(window.cut_off, 3);
  log.discard(window);
  train(71, 80);
  EXPECT_EQ(log.cut().value_or(NodeWindow{}).cut_off, 8);
  EXPECT_FALSE(log.add(0, 69, 0));
}

}  // namespace parajoule::saving::step_log_test

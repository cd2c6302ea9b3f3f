// `--save-energy` goes on after disturbances and changes of the ranks.

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "metering/saver/ranks.h"
#include "metering/saver/steering.h"
#include "metering/saver/suspensions.h"

namespace parajoule::saver::changes_test {

using Cause = meter::Disturbance::Cause;
using testing::Each;
using testing::ElementsAre;
using testing::Key;

/// Processes whose steps take a second.
class Restarts : public testing::Test {
 protected:
  void tell(int file, const std::string& line) { ranks.take(line + '\n', writers[file], now); }

  void train(const std::vector<int>& files, int steps = 60) {
    for (int step = 0; step < steps; ++step) {
      now += 1;
      for (const int file : files) tell(file, fmt::format("S {} 8 0", now));
    }
  }

  void SetUp() override {
    tell(0, "R 0 a 2");
    tell(1, "R 1 b 2");
    train({0, 1});
    ASSERT_TRUE(ranks.form_group());
  }

  Ranks ranks{4, base::Seconds(0)};
  std::map<int, std::optional<Trainer>> writers;
  double now = 0;
};

TEST_F(Restarts, WithTheSameRanksAndGpusKeepTheGroup) {
  tell(2, "R 0 a 2");
  tell(3, "R 1 b 2");
  train({2, 3});
  EXPECT_TRUE(ranks.is_group());
}

TEST_F(Restarts, WithFewerRanksForgetTheOthersAndTheirLastSteps) {
  now += 10;
  tell(2, "R 0 b 1");
  EXPECT_FALSE(ranks.is_group());
  tell(0, "S 61 8 0");
  tell(1, "S 61 8 0");
  train({2});
  EXPECT_TRUE(ranks.form_group());
  EXPECT_THAT(ranks.members(), ElementsAre(Key(0)));
}

TEST_F(Restarts, AreLikeAGpuThatARankAdds) {
  tell(0, "R 0 c,a 2");
  EXPECT_FALSE(ranks.is_group());
  train({0, 1});
  EXPECT_TRUE(ranks.form_group());
  EXPECT_THAT(ranks.members().at(0).gpus, ElementsAre("a", "c"));
  tell(0, "R 0 a,c 2");
  EXPECT_TRUE(ranks.is_group());
}

TEST_F(Restarts, WaitForARankThatCameTooLate) {
  ranks.dissolve(now);
  train({0});
  EXPECT_TRUE(ranks.form_group());
  train({1}, 1);
  EXPECT_FALSE(ranks.is_group());
  train({0});
  EXPECT_FALSE(ranks.form_group());
  EXPECT_THAT(ranks.members(), ElementsAre(Key(0), Key(1)));
}

TEST_F(Restarts, PassOnTokensAndPhases) {
  const auto step = [&](int tokens, const char* phase) {
    const double begin = std::exchange(now, now + tokens / 100.0 + (phase ? 1.2 : 0));
    for (const int file : {0, 1}) {
      if (phase) tell(file, fmt::format("P {} {} {}", begin, begin + 1.2, phase));
      tell(file, fmt::format("S {} 8 0 {}", now, tokens));
    }
    ranks.log.pauses(now);
  };
  for (int number = 0; number < 2000; ++number) step(50 + number * 37 % 101, nullptr);
  // At this depth, only its phase tells the checkpoint from a slowed step.
  ranks.log.plan({.depth = 0.6, .begins_round = true}, now);
  step(140, nullptr);
  step(140, nullptr);
  step(60, "checkpoint");
  const saving::NodeWindow window = ranks.log.cut().value_or(saving::NodeWindow{});
  EXPECT_EQ(window.settled_steps, 2);
  EXPECT_LT(window.noise, 0.001);
  EXPECT_NEAR(window.interrupted, 1.2, 0.05);
}

TEST(Suspensions, BackOffAndSayEachCauseOnceInThirtyDays) {
  Suspensions suspensions(5);
  std::vector<int> moments;
  int lines = 0;
  for (int now = 0; now < 30 * 86'400; now += 5) {
    if (suspensions.holds(now)) continue;
    moments.push_back(now);
    lines += int(suspensions.add({Cause::failure, "it failed"}, now));
  }
  EXPECT_THAT(std::vector(moments.begin(), moments.begin() + 4), ElementsAre(0, 5, 15, 35));
  EXPECT_EQ(moments.back() - moments.end()[-2], 600);
  EXPECT_EQ(lines, 1);
  for (int now = 3'000'000; now < 3'000'100; ++now) suspensions.add({Cause::neighbour, "it"}, now);
  EXPECT_TRUE(suspensions.holds(3'000'103));
  EXPECT_FALSE(suspensions.holds(3'000'104));
  const std::vector<store::Note> notes = suspensions.notes();
  ASSERT_EQ(notes.size(), 2);
  EXPECT_EQ(notes[0].text, "--save-energy paused once: it");
  EXPECT_EQ(notes[1].text, fmt::format("--save-energy paused {} times: it failed", moments.size()));
}

/// Nodes with one GPU each, whose windows take four seconds.
class Steered : public testing::Test {
 protected:
  void group(const std::vector<std::string>& gpus, double unmeasured_seconds = 0) {
    std::vector<Introduction> nodes;
    nodes.reserve(gpus.size());
    for (const std::string& gpu : gpus) nodes.push_back({1, false, {gpu}, {0.5}});
    steering.begin_group(nodes, now, unmeasured_seconds);
  }

  bool is_lowered() const { return std::ranges::max(steering.depths()) > 0; }

  /// Only the last node is disturbed.
  bool measure(bool disturbed = false) {
    std::vector<Measured> nodes;
    for (const double depth : steering.depths()) {
      const saving::Energy energy{1600 * (1 - depth), 1600 * (1 - depth), 0};
      nodes.push_back({.window = {.begin = now,
                                  .settled = now,
                                  .end = now + 4,
                                  .steps = 40,
                                  .settled_steps = 40,
                                  .energy = energy,
                                  .settled_energy = energy,
                                  .waits = {0},
                                  .limits = {400 * (1 - depth)}},
                       .lowered_seconds = depth > 0 ? 4.0 : 0.0});
    }
    nodes.back().disturbed = disturbed;
    now += 4;
    windows += int(!disturbed);
    return steering.add(std::move(nodes));
  }

  void measure_until_lowered() {
    for (int i = 0; i < 100 && !is_lowered(); ++i) measure();
    ASSERT_TRUE(is_lowered());
  }

  /// The number of recorded windows, and their interrupted seconds.
  std::pair<int, double> recorded() const {
    std::pair<int, double> sums;
    for (const auto& [key, setting] : kept)
      for (const saving::Window& window : round_in(setting).value_or(saving::Round()))
        sums = {sums.first + 1, sums.second + window.nodes[0].interrupted};
    return sums;
  }

  std::map<std::string, store::Setting> kept;
  Steering steering{0.05, 1, [this](const store::Setting& row) { kept[row.key] = row; }};
  double now = 0;
  int windows = 0;
};

TEST_F(Steered, DropsDisturbedWindowsButKeepsTheirSecondsInTheLedger) {
  group({"a", "b"});
  measure_until_lowered();
  const std::vector<double> depths = steering.depths();
  for (int i = 0; i < 3; ++i) {
    EXPECT_FALSE(measure(true));
    EXPECT_THAT(steering.depths(), Each(0));
  }
  EXPECT_TRUE(measure());
  EXPECT_EQ(steering.depths(), depths);
  measure();
  EXPECT_EQ(recorded(), std::pair(windows - 1, 4.0));
}

TEST_F(Steered, KeepsAllWindowsOfAnEarlierGroup) {
  group({"a", "b"});
  for (int i = 0; i < 3; ++i) measure();
  group({"c"}, 1.5);
  measure_until_lowered();
  measure();
  EXPECT_EQ(recorded(), std::pair(windows, 1.5));
  EXPECT_EQ(kept.at("saving.gpus.0").value, "a,b");
  EXPECT_EQ(kept.at("saving.gpus.all").value, "a,b,c");
}

}  // namespace parajoule::saver::changes_test

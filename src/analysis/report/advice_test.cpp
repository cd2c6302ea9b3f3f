// Made-up studies whose truth is known: in half of them nothing is worth a change, in the others
// one waste takes a fifth of the energy.

#include "analysis/report/advice.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "analysis/report/chance.h"
#include "base/seed.h"

namespace parajoule::report {
namespace advice_test {

using base::Joules;
using base::Seconds;

constexpr int studies = 200;
constexpr int ranks = 3, epochs = 6, steps = 4;  // of a run; steps of an epoch
constexpr std::array wastes = {"evaluation", "data wait", "exposed communication",
                               "waiting for stragglers", "checkpoints"};
constexpr std::size_t evaluation = 0, data = 1, communication = 2, stragglers = 3, checkpoints = 4;

/// The part of a run's time that goes into each of them.
using Parts = std::array<double, wastes.size()>;

/// A run at constant power, so that parts of the time are parts of the energy. Each step of each
/// rank scatters, and the run has `scatter` of its own.
class MadeUpRun {
 public:
  MadeUpRun(base::Stream& chance, const Parts& parts) : chance_(chance) {
    double wasted = 0;
    for (const double part : parts) wasted += part;
    for (std::size_t i = 0; i < parts.size(); ++i)
      // A third of it more or less from run to run; seconds for each second of work.
      length_[i] = parts[i] / (1 - wasted) * std::exp(0.33 * chance_.normal());
    for (int epoch = 0; epoch < epochs; ++epoch) add_epoch();
    run_.end = now_;
    run_.energy = EnergyCurve({{Seconds(0), Joules{0}}, {now_, Joules{300 * now_.count()}}});
  }
  const Traced& traced() const { return run_; }

 private:
  Seconds scattered(double length) {
    return Seconds(length * std::max(0.0, 1 + 0.1 * chance_.normal()));
  }
  void all_spend(const char* name, Seconds length) {
    for (int rank = 0; rank < ranks; ++rank)
      run_.phases.push_back({rank, name, now_, now_ + length});
    now_ += length;
  }
  void add_epoch() {
    for (int step = 0; step < steps; ++step) add_step();
    all_spend("checkpoint", scattered(steps * length_[checkpoints]));
    all_spend("evaluation", scattered(steps * length_[evaluation]));
  }
  /// Another rank is slow each time, and the others wait for it.
  void add_step() {
    all_spend("data_wait", scattered(length_[data]));
    const int slow = int(chance_.below(ranks));
    const Seconds delay = scattered(length_[stragglers]),
                  exchange = scattered(length_[communication]);
    const Seconds end = now_ + Seconds(1) + delay + exchange;
    for (int rank = 0; rank < ranks; ++rank) {
      const Seconds ready = now_ + Seconds(1) + (rank == slow ? delay : Seconds(0));
      run_.phases.push_back({rank, "forward", now_, ready});
      run_.phases.push_back({rank, "exposed_communication", ready, end});
      run_.steps.push_back({.rank = rank,
                            .step = step_,
                            .seconds = end,
                            .samples = 32,
                            .loss = 1,
                            .sent_bytes = 0,
                            .waited = end - ready});
    }
    now_ = end;
    ++step_;
  }

  base::Stream& chance_;
  std::array<double, wastes.size()> length_ = {};
  Seconds now_{0};
  std::int64_t step_ = 0;
  Traced run_{.run = "x",
              .begin = Seconds(0),
              .end = Seconds(0),
              .energy = EnergyCurve({}),
              .label = "measured",
              .phases = {},
              .steps = {}};
};

std::vector<RunUses> study(base::Stream& chance, const Parts& parts, int configurations,
                           int repeats) {
  std::vector<RunUses> runs;
  for (int i = 0; i < configurations * repeats; ++i) {
    const MadeUpRun made(chance, parts);
    runs.push_back({.run = "x",
                    .label = "measured",
                    .uses = *uses_of(made.traced()),
                    .configuration = std::to_string(i / repeats),
                    .epochs = savings_by_epoch(made.traced())});
  }
  return runs;
}

/// What each of the five takes where nothing is wrong: below what is worth telling, though not in
/// every run.
constexpr Parts harmless = {0.035, 0.035, 0.035, 0.035, 0.035};

/// Whether any run alone has a use beyond what is worth telling.
bool seems_worth_it(const std::vector<RunUses>& runs) {
  return std::ranges::any_of(runs, [](const RunUses& run) {
    return std::ranges::any_of(savings_of(run.uses),
                               [](const auto& each) { return each.second > worth_telling; });
  });
}

void expect_sound_advice(std::uint64_t seed, int configurations, int repeats) {
  int false_alarms = 0, seeming = 0, found = 0;
  for (int i = 0; i < studies; ++i) {
    base::Stream chance{seed, std::uint64_t(i)};
    const auto fine = study(chance, harmless, configurations, repeats);
    false_alarms += !worth_changing(fine).empty();
    seeming += seems_worth_it(fine);
    Parts wasteful = harmless;
    const std::size_t planted = std::size_t(i) % wastes.size();
    wasteful[planted] = 0.2;
    const auto advised = worth_changing(study(chance, wasteful, configurations, repeats));
    found += advised.contains(wastes[planted]);
  }
  testing::Test::RecordProperty("false_alarms", false_alarms);
  testing::Test::RecordProperty("found", found);
  EXPECT_LE(false_alarms, studies / 20);
  EXPECT_GE(found, studies * 9 / 10);
  EXPECT_GE(seeming, studies / 2) << "chance alone would not have given advice either";
}

TEST(Advice, OfRepeatedRunsIsRightlyGiven) { expect_sound_advice(1, 3, 3); }

TEST(Advice, OfASingleRunRestsOnItsEpochs) {
  // One run is what it is: its own parts are the truth, so they do not scatter here.
  int false_alarms = 0, found = 0;
  for (int i = 0; i < studies; ++i) {
    base::Stream chance{2, std::uint64_t(i)};
    false_alarms += !worth_changing(study(chance, {0.02, 0.02, 0.02, 0.02, 0.02}, 1, 1)).empty();
    Parts wasteful = {0.02, 0.02, 0.02, 0.02, 0.02};
    const std::size_t planted = std::size_t(i) % wastes.size();
    wasteful[planted] = 0.2;
    found += worth_changing(study(chance, wasteful, 1, 1)).contains(wastes[planted]);
  }
  RecordProperty("false_alarms", false_alarms);
  RecordProperty("found", found);
  EXPECT_LE(false_alarms, studies / 20);
  EXPECT_GE(found, studies * 9 / 10);
}

TEST(Advice, NeedsMoreThanOneLookAtARun) {
  base::Stream chance{3};
  auto runs = study(chance, {0.2, 0.02, 0.02, 0.02, 0.02}, 1, 1);
  EXPECT_TRUE(worth_changing(runs).contains("evaluation"));
  runs[0].epochs.resize(1);
  EXPECT_TRUE(worth_changing(runs).empty());
  EXPECT_TRUE(worth_changing({}).empty());
}

}  // namespace advice_test
}  // namespace parajoule::report

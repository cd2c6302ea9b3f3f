#include "analysis/predict/simulate/rehearsal.h"

#include <cmath>
#include <map>
#include <numbers>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "analysis/predict/simulate/whole_run.h"
#include "base/error.h"
#include "parallel/methods/catalog.h"

namespace parajoule::simulate {
namespace rehearsal_test {

using base::Seconds;

constexpr double latency = 1e-5;
constexpr double bandwidth = 1e8;
constexpr double memory = 1e9;

/// Two layers of 1000 parameters each; a pass takes 0.01 + 0.02 s forward, 0.03 + 0.04 s backward.
Rehearsal small(const std::string& strategy, const std::map<std::string, base::Value>& given = {}) {
  Rehearsal r;
  r.ranks = 4;
  r.ranks_per_node = 4;
  r.method = strategy;
  r.options = base::Settings(strategy, methods::method(strategy).options, given);
  r.sum = virtual_time::Sum::ring;
  r.machine.device = {
      .memory_bytes_per_second = memory, .idle = {10}, .compute = {110}, .communicate = {30}};
  r.machine.host = base::Watts{100};
  r.machine.node = virtual_time::Link{.latency = Seconds(latency), .bytes_per_second = bandwidth};
  const layout::Profile profile{.layers = {{.name = "a", .parameters = 1000, .shape = {1}},
                                           {.name = "b", .parameters = 1000, .shape = {1}}}};
  r.plan = {.layers = {{Seconds(0.01), Seconds(0.04), {0, 1000}},
                       {Seconds(0.02), Seconds(0.03), {1000, 2000}}},
            .layout = layout_of(profile),
            .memory_bytes_per_second = memory,
            .state_vectors = 1,
            .local_batch_size = 8,
            .steps = 4};
  return r;
}

double ring(int ranks, double bytes) {
  return 2 * (ranks - 1) * (latency + bytes / ranks / bandwidth);
}
constexpr double pass = 0.1;
constexpr double update = 5 * 2000 * 4 / memory;  // w, g, v read, w and v written

TEST(Rehearsal, OfSynchronousIsPassSumAndUpdate) {
  const Outcome outcome = run(small("synchronous", {{"overlap", std::string("none")}}));
  const double sum = ring(4, 8000);
  EXPECT_NEAR(outcome.per_step.count(), pass + sum + update, 1e-12);
  EXPECT_NEAR(outcome.exposed.count(), sum, 1e-12);
  EXPECT_NEAR(outcome.pass.count(), pass, 1e-12);
  EXPECT_DOUBLE_EQ(outcome.bytes_per_step, 2 * 3 / 4.0 * 8000);
  const double span = 4 * (pass + sum + update);
  EXPECT_NEAR(outcome.span.count(), span, 1e-12);
  const double each = 10 * span + 100 * 4 * (pass + update) + 20 * 4 * sum;
  EXPECT_NEAR(outcome.devices.value, 4 * each, 1e-9 * each);
  EXPECT_NEAR(outcome.hosts.value, 100 * span, 1e-9 * span);
}

/// Four ranks train, and the first is four times as slow.
Rehearsal balanced(const std::string& method, std::int64_t budget_steps) {
  Rehearsal r = small(method);
  r.ranks = r.ranks_per_node = 4 + methods::method(method).traits(r.options).parameter_servers;
  r.plan.slow = {.ranks = {0}, .factor = 4};
  r.budget_steps = budget_steps;
  r.plan.steps = usual_steps(r, {});
  return r;
}

TEST(Rehearsal, WithLoadBalancingHasTheSumOfTheRanksSpeeds) {
  for (const char* method : {"asp", "easgd", "adpsgd", "prague"}) {
    const Rehearsal r = balanced(method, 1'000'000);
    const Outcome outcome = run(r);
    EXPECT_NEAR(outcome.per_step.count() / (pass * 4 / 3.25), 1.015, 0.015) << method;
    std::int64_t batches = 0;
    for (const std::vector<Step>& steps : outcome.steps) batches += std::ssize(steps);
    EXPECT_EQ(batches, 4 * r.plan.steps) << method;
  }
}

TEST(Rehearsal, WithLoadBalancingWaitsAtMeetingsAndKeepsABound) {
  EXPECT_NEAR(run(balanced("asp", 2)).per_step.count(), 4 * pass / 2, 0.01 * pass);
  const Outcome bounded = run(balanced("ssp", 1'000'000));
  EXPECT_NEAR(double(bounded.steps[1].size() - bounded.steps[0].size()), 4, 1);
}

TEST(Rehearsal, DoesNotCountAServersWaitingAsExposed) {
  const Outcome outcome = run(small("bsp", {}));
  EXPECT_NEAR(outcome.exposed.count(), outcome.per_step.count() - pass, 0.1 * pass);
}

TEST(Rehearsal, OfMergedSumsOverlapsThemWithThePass) {
  // A range for each layer: the sum of the last is under way while the first computes.
  const Outcome outcome = run(small(
      "synchronous", {{"merge_by", std::string("bytes")}, {"bucket_bytes", std::int64_t(4000)}}));
  EXPECT_NEAR(outcome.per_step.count(), pass + ring(4, 4000) + update, 1e-12);
  EXPECT_NEAR(outcome.exposed.count(), ring(4, 4000), 1e-12);
}

TEST(Rehearsal, OfLocalSgdTalksOnceAPeriod) {
  Rehearsal rehearsal = small("local_sgd", {{"period", std::int64_t(2)}});
  const Outcome outcome = run(rehearsal);
  // Twice in four steps, and once more at the end: weights, and buffers of which there are none.
  EXPECT_NEAR(outcome.span.count(), 4 * (pass + update) + 3 * (ring(4, 8000) + ring(4, 0)), 1e-12);
}

// What is said of a step is a mean over whole periods; the average that ends the training is apart.
TEST(Rehearsal, OfAPeriodicMethodCountsWholePeriodsWithoutTheEnd) {
  const double mean = 2 * 3 / 4.0 * 8000;  // sent by each of four ranks
  for (const std::int64_t steps : {17, 20, 24, 400}) {
    Rehearsal rehearsal = small("local_sgd", {{"period", std::int64_t(8)}});
    rehearsal.round = 8;
    rehearsal.plan.steps = steps;
    const Outcome outcome = run(rehearsal);
    EXPECT_NEAR(outcome.bytes_per_step, mean / 8, 1e-9) << steps;
    EXPECT_NEAR(outcome.exposed.count(), (ring(4, 8000) + ring(4, 0)) / 8, 1e-12) << steps;
    EXPECT_NEAR(outcome.bytes_at_end, mean, 1e-9) << steps;
  }
}

/// A run of 300 epochs whose rate is a cosine, unless it is constant.
methods::Course course(bool falls = true) {
  return {.epochs = 300, .learning_rate = [falls](double position) {
            return falls ? 1 + std::cos(std::numbers::pi * position / 300) : 1;
          }};
}

TEST(Rehearsal, OfAWholeRunHasItsStagesByTheirShare) {
  Rehearsal rehearsal = small("post_local_sgd");
  EXPECT_EQ(usual_steps(rehearsal, course()), 17);
  rehearsal.plan.steps = 17;
  const double sum = 2 * 3 / 4.0 * 8000;
  // Half of it synchronous, then an average every 16 steps.
  EXPECT_NEAR(run(rehearsal, course()).bytes_per_step, sum / 2 + sum / 16 / 2, 1e-9);
  EXPECT_NEAR(run(rehearsal, course(false)).bytes_per_step, sum, 1e-9);
  Rehearsal local = small("post_local_sgd", {{"from_epoch", std::int64_t(0)}});
  local.plan.steps = 17;
  EXPECT_NEAR(run(local, course()).bytes_per_step, sum / 16, 1e-9);
}

TEST(WholeRun, HasEachStageForItsPartOfTheEpochs) {
  Rehearsal both = small("post_local_sgd", {{"from_epoch", std::int64_t(1)}});
  both.plan.steps = 17;
  // Ten steps of 32 samples an epoch: the first of four epochs is synchronous.
  const auto whole =
      whole_run(both, {.epochs = 4, .samples = 320}, run(both, {.epochs = 4, .learning_rate = {}}));
  ASSERT_TRUE(whole);
  EXPECT_EQ(whole->steps, 40);
  const double mean = ring(4, 8000) + ring(4, 0);  // of weights, and of buffers that are empty
  const double time = 40 * (pass + update) + 10 * ring(4, 8000) + 30 * mean / 16;
  EXPECT_NEAR(whole->time.count(), time, 1e-9);
  EXPECT_NEAR(whole->hosts.value().value, 100 * time, 1e-7);
  // Devices take 10 W always, 100 W more while they compute, and 20 W while they communicate.
  const double communicating = time - 40 * (pass + update);
  EXPECT_NEAR(whole->devices.value,
              4 * (10 * time + 100 * 40 * (pass + update) + 20 * communicating), 1e-6);
}

TEST(WholeRun, EndsWithItsStepsOrItsEpochs) {
  const Rehearsal rehearsal = small("synchronous");
  const Outcome outcome = run(rehearsal);
  const auto steps = [&](const Length& length) {
    const auto whole = whole_run(rehearsal, length, outcome);
    return whole ? whole->steps : -1;
  };
  EXPECT_EQ(steps({.epochs = 3, .samples = 320}), 30);
  EXPECT_EQ(steps({.epochs = 3, .samples = 321}), 33);  // the last step of an epoch is short
  EXPECT_EQ(steps({.epochs = 3, .samples = 320, .steps = 12}), 12);
  EXPECT_EQ(steps({.epochs = 3, .samples = 320, .steps = 100}), 30);
  EXPECT_EQ(steps({.epochs = 3, .steps = 100}), 100);
  EXPECT_EQ(steps({.epochs = 3}), -1);
}

TEST(Rehearsal, OfDasoIsMostlyItsCycle) {
  Rehearsal rehearsal = small("daso", {{"downcast", std::string("none")}});
  rehearsal.ranks_per_node = 2;
  rehearsal.machine.network = rehearsal.machine.node;
  rehearsal.plan.steps = usual_steps(rehearsal, course());
  Rehearsal blocking =
      small("daso", {{"downcast", std::string("none")}, {"global_skip", std::int64_t(0)}});
  blocking.ranks_per_node = 2;
  blocking.machine.network = blocking.machine.node;
  blocking.plan.steps = rehearsal.plan.steps;
  EXPECT_LT(run(rehearsal, course()).bytes_per_step, 0.9 * run(blocking, course()).bytes_per_step);
}

TEST(Rehearsal, KnowsWhatMemoryADeviceNeeds) {
  Rehearsal rehearsal = small("synchronous");
  rehearsal.plan.overheads = {.sample = {.kept = 31250}, .bytes_per_activation = 4};
  // Weights, gradients and the optimizer's one vector.
  EXPECT_DOUBLE_EQ(run(rehearsal).peak_bytes, 3 * 8000 + 1e6);
}

TEST(Rehearsal, CountsTheRanksThatTrain) {
  EXPECT_EQ(run(small("synchronous")).ranks_that_train, 4);
  EXPECT_EQ(run(small("lsgd")).ranks_that_train, 3);  // one serves the others
}

TEST(Rehearsal, ASlowRankHoldsAllUp) {
  Rehearsal rehearsal = small("synchronous", {{"overlap", std::string("none")}});
  rehearsal.plan.slow = {.ranks = {2}, .factor = 4};
  const Outcome outcome = run(rehearsal);
  EXPECT_NEAR(outcome.per_step.count(), 4 * pass + ring(4, 8000) + update, 1e-12);
  EXPECT_NEAR(outcome.accounts[0].waited.count(), 4 * (3 * pass + ring(4, 8000)), 1e-12);
  EXPECT_NEAR(outcome.accounts[2].waited.count(), 4 * ring(4, 8000), 1e-12);
}

/// The last of four ranks is eight times slower and takes one step while the others take eight.
Rehearsal paced(const std::map<std::string, base::Value>& more) {
  std::map<std::string, base::Value> given{{"slow_ranks", std::vector<std::int64_t>{3}},
                                           {"slow_steps", std::int64_t(1)},
                                           {"fast_steps", std::int64_t(8)}};
  given.insert(more.begin(), more.end());
  Rehearsal rehearsal = small("biased_local_sgd", given);
  rehearsal.plan.steps = 16;
  rehearsal.plan.slow = {.ranks = {3}, .factor = 8};
  return rehearsal;
}

TEST(Rehearsal, ASlowRankThatTakesFewerStepsHoldsNobodyUp) {
  const Outcome outcome = run(paced({{"biased", false}}));
  const double sums = ring(4, 8000) + ring(4, 0);
  // Two rounds of eight steps, a sum after each, and one more at the end.
  EXPECT_NEAR(outcome.span.count(), 16 * (pass + update) + 3 * sums, 1e-12);
  EXPECT_NEAR(outcome.accounts[0].waited.count(), 3 * sums, 1e-12);
  EXPECT_NEAR(outcome.accounts[3].waited.count(), 2 * 7 * update + 3 * sums, 1e-12);
  EXPECT_EQ(outcome.steps[0].size(), 16u);
  EXPECT_EQ(outcome.steps[3].size(), 2u);
  EXPECT_NEAR(outcome.samples_per_step, 8 * (3 + 1 / 8.0), 1e-12);
  EXPECT_LT(outcome.accounts[0].waited / outcome.span, 0.1);
  Rehearsal together = small("synchronous");
  together.plan.slow = {.ranks = {3}, .factor = 8};
  const Outcome held_up = run(together);
  EXPECT_GT(held_up.accounts[0].waited / held_up.span, 0.8);
}

TEST(Rehearsal, OfSamplesThatAreChosenNeedsTheirNumber) {
  try {
    run(paced({}));
    FAIL();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::usage);
    EXPECT_NE(std::string(error.what()).find("--samples"), std::string::npos) << error.what();
  }
  Rehearsal rehearsal = paced({}), unbiased = paced({{"biased", false}});
  rehearsal.plan.samples = 400;  // of two rounds, after which they are chosen anew
  for (Rehearsal* each : {&rehearsal, &unbiased}) {
    each->round = 16;
    each->plan.steps = 17;
  }
  const double chosen = 16 * run(rehearsal).bytes_per_step;
  const double fixed = 16 * run(unbiased).bytes_per_step;
  EXPECT_NEAR(chosen - fixed, 2 * 3 / 4.0 * 8 * 400, 1e-9);
}

TEST(Rehearsal, NowAndThenARankIsSlow) {
  const Slow slow{.random = Slow::Random{0.25, 3, 7}};
  int slowed = 0;
  for (int rank = 0; rank < 100; ++rank) {
    for (int step = 0; step < 100; ++step) {
      const double factor = slow.of(rank, step, {});
      EXPECT_TRUE(factor == 1 || factor == 3);
      EXPECT_EQ(factor, slow.of(rank, step, {}));
      slowed += factor == 3;
    }
  }
  // Four deviations of a binomial distribution of 10000 trials: sqrt(1875) each.
  EXPECT_NEAR(slowed, 2500, 4 * 43.4);
}

TEST(Rehearsal, NodesTalkOverTheNetwork) {
  Rehearsal rehearsal = small("synchronous", {{"overlap", std::string("none")}});
  rehearsal.ranks_per_node = 1;
  rehearsal.machine.network =
      virtual_time::Link{.latency = Seconds(1), .bytes_per_second = bandwidth};
  EXPECT_NEAR(run(rehearsal).per_step.count(), pass + 6 * (1 + 2000 / bandwidth) + update, 1e-9);
}

TEST(Rehearsal, NeedsTheLinksThatItsRanksUse) {
  const auto refused = [](const Rehearsal& rehearsal) -> std::string {
    try {
      run(rehearsal);
    } catch (const base::Error& error) {
      EXPECT_EQ(error.fault, base::Fault::input);
      return error.what();
    }
    return "";
  };
  Rehearsal rehearsal = small("synchronous");
  EXPECT_EQ(refused(rehearsal), "") << "one node needs no network";
  rehearsal.ranks_per_node = 2;
  EXPECT_NE(refused(rehearsal).find("no [link.network]"), std::string::npos);
  rehearsal.ranks_per_node = 4;
  rehearsal.machine.node.reset();
  EXPECT_NE(refused(rehearsal).find("no [link.node]"), std::string::npos);
  rehearsal.ranks = 1;
  EXPECT_EQ(refused(rehearsal), "") << "one rank has nobody to talk to";
}

TEST(Rehearsal, EveryMethodOfTheCatalogRunsOrSaysWhyNot) {
  for (const methods::Entry& method : methods::methods()) {
    Rehearsal rehearsal = small(std::string(method.name));
    try {
      const Outcome once = run(rehearsal);
      EXPECT_GE(once.span.count(), 4 * pass) << method.name;
      EXPECT_EQ(once.span, run(rehearsal).span) << method.name << ": equal in every run";
    } catch (const base::Error& error) {
      EXPECT_EQ(error.fault, base::Fault::usage) << method.name << ": " << error.what();
    }
  }
}

TEST(Rehearsal, SpansOfADeviceFollowEachOtherAndAddUp) {
  Rehearsal rehearsal = small("synchronous");
  std::vector<double> until(4), computed(4);
  rehearsal.on_span = [&](const virtual_time::Span& span) {
    if (span.lane != virtual_time::Span::Lane::device) return;
    const auto rank = std::size_t(span.rank);
    EXPECT_GE(span.begin.count(), until[rank] - 1e-15);
    EXPECT_GT(span.end, span.begin);
    until[rank] = span.end.count();
    if (span.what != "exposed communication") computed[rank] += (span.end - span.begin).count();
  };
  const Outcome outcome = run(rehearsal);
  for (std::size_t rank = 0; rank < 4; ++rank) {
    EXPECT_NEAR(until[rank], outcome.accounts[rank].finished.count(), 1e-12);
    EXPECT_NEAR(computed[rank], outcome.accounts[rank].computing.count(), 1e-12);
  }
}

}  // namespace rehearsal_test
}  // namespace parajoule::simulate

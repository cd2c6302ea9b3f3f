// Rehearsed steps against the closed forms of the paper named in bounds.h, written down here once
// more: nothing below comes from the code that is tested.
#include "analysis/predict/simulate/bounds.h"

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/seed.h"
#include "parallel/methods/catalog.h"

namespace parajoule::simulate {
namespace bounds_test {

using base::Seconds;

constexpr int ranks = 4;
constexpr double bandwidth = 1e6;
constexpr double memory = 1e9;
constexpr double exact = 1e-9;

/// A layer of a made-up model: seconds of its passes, and parameters of four bytes.
struct Layer {
  double forward = 0;
  double backward = 0;
  std::int64_t parameters = 0;
};

/// `latency`: of a message.
Rehearsal rehearsal_of(const std::vector<Layer>& layers,
                       const std::map<std::string, base::Value>& options, double latency = 0) {
  Rehearsal r;
  r.ranks = r.ranks_per_node = ranks;
  r.method = "synchronous";
  r.options = base::Settings(r.method, methods::method(r.method).options, options);
  r.sum = virtual_time::Sum::ring;
  r.machine.device.memory_bytes_per_second = memory;
  r.machine.node = {.latency = Seconds(latency), .bytes_per_second = bandwidth};
  layout::Profile profile;
  std::size_t begin = 0;
  for (const Layer& layer : layers) {
    const std::size_t end = begin + std::size_t(layer.parameters);
    profile.layers.push_back({.name = std::string(1, char('a' + profile.layers.size())),
                              .parameters = layer.parameters,
                              .shape = {1}});
    r.plan.layers.push_back({Seconds(layer.forward), Seconds(layer.backward), {begin, end}});
    begin = end;
  }
  r.plan.layout = layout_of(profile);
  r.plan.memory_bytes_per_second = memory;
  r.plan.steps = 3;
  return r;
}

/// A ring of n ranks passes parts of M bytes on: 2 (n - 1) (a + M / n / B).
double ring(std::int64_t parameters, double latency = 0) {
  return 2 * (ranks - 1) * (latency + 4 * double(parameters) / ranks / bandwidth);
}

std::int64_t parameters_of(const std::vector<Layer>& layers) {
  std::int64_t sum = 0;
  for (const Layer& layer : layers) sum += layer.parameters;
  return sum;
}

/// SGD without momentum reads weights and gradients and writes weights.
double update(const std::vector<Layer>& layers) {
  return 3 * 4 * double(parameters_of(layers)) / memory;
}

double forward(const std::vector<Layer>& layers) {
  double sum = 0;
  for (const Layer& layer : layers) sum += layer.forward;
  return sum;
}
double backward(const std::vector<Layer>& layers) {
  double sum = 0;
  for (const Layer& layer : layers) sum += layer.backward;
  return sum;
}

/// tau_c of each sum and its end, on the clock of the backward pass. `merged`: how many layers each
/// sum has, from the last on. `lag`: part of a sum in which the next one is under way already.
std::vector<std::pair<double, double>> sums(std::vector<Layer> layers,
                                            const std::vector<std::size_t>& merged,
                                            double latency = 0, double lag = 0) {
  std::vector<std::pair<double, double>> found;
  double ready = 0, free = 0;
  for (std::size_t count : merged) {
    std::int64_t parameters = 0;
    for (; count > 0; --count) {
      ready += layers.back().backward;
      parameters += layers.back().parameters;
      layers.pop_back();
    }
    const double begin = std::max(free, ready);
    found.emplace_back(begin, begin + ring(parameters, latency));
    free = found.back().second - lag;
  }
  EXPECT_TRUE(layers.empty()) << "every layer is in one sum";
  return found;
}

std::vector<Layer> random_layers(base::Stream& stream, std::size_t count) {
  std::vector<Layer> layers;
  for (; count > 0; --count)
    layers.push_back({.forward = stream.uniform(),
                      .backward = 2 * stream.uniform(),
                      .parameters = std::int64_t(1 + stream.below(300'000))});
  return layers;
}

/// When sums of the first rank are under way in its first step.
std::vector<std::pair<double, double>> seen_sums(Rehearsal rehearsal) {
  std::vector<std::pair<double, double>> seen;
  rehearsal.plan.steps = 1;
  rehearsal.on_span = [&](const virtual_time::Span& span) {
    if (span.rank == 0 && span.lane == virtual_time::Span::Lane::link)
      seen.emplace_back(span.begin.count(), span.end.count());
  };
  run(rehearsal);
  return seen;
}

/// The rehearsal and the model both say that a step takes `step`, of which `exposed` is waiting.
void expect_step(const Rehearsal& rehearsal, double step, double exposed) {
  const Outcome outcome = run(rehearsal);
  EXPECT_NEAR(outcome.per_step.count(), step, exact);
  EXPECT_NEAR(outcome.exposed.count(), exposed, exact);
  const auto found = bounds_of(rehearsal);
  const auto* bounds = std::get_if<Bounds>(&found);
  ASSERT_TRUE(bounds);
  EXPECT_NEAR(bounds->step().count(), step, exact);
  EXPECT_NEAR(bounds->exposed.count(), exposed, exact);
  Seconds together{0};
  for (const LayersOfSum& sum : bounds->sums) together += sum.exposed;
  EXPECT_NEAR(together.count(), exposed, exact);
}

TEST(ARehearsedStep, WithoutOverlapTakesAllInTurn) {
  base::Stream stream{21};
  for (int turn = 0; turn < 100; ++turn) {
    const auto layers = random_layers(stream, 1 + stream.below(12));
    const double latency = 0.1 * stream.uniform();
    const double sum = ring(parameters_of(layers), latency);
    expect_step(rehearsal_of(layers, {{"overlap", std::string("none")}}, latency),
                forward(layers) + backward(layers) + sum + update(layers), sum);
  }
}

/// Holds the events and the step of a rehearsal to the recurrence.
void expect_recurrence(const std::vector<Layer>& layers, const Rehearsal& rehearsal,
                       const std::vector<std::size_t>& merged) {
  const auto expected = sums(layers, merged);
  const auto seen = seen_sums(rehearsal);
  ASSERT_EQ(seen.size(), expected.size());
  for (std::size_t i = 0; i < seen.size(); ++i) {
    EXPECT_NEAR(seen[i].first, forward(layers) + expected[i].first, exact);
    EXPECT_NEAR(seen[i].second, forward(layers) + expected[i].second, exact);
  }
  const double not_hidden = expected.back().second - backward(layers);  // t_c_no
  expect_step(rehearsal, forward(layers) + backward(layers) + not_hidden + update(layers),
              not_hidden);
}

TEST(ARehearsedStep, WithWaitFreeBackwardFollowsTheRecurrence) {
  base::Stream stream{22};
  for (int turn = 0; turn < 100; ++turn) {
    const auto layers = random_layers(stream, 1 + stream.below(12));
    expect_recurrence(layers, rehearsal_of(layers, {{"overlap", std::string("layer")}}),
                      std::vector<std::size_t>(layers.size(), 1));
  }
}

TEST(ARehearsedStep, WithMergedSumsFollowsTheRecurrenceOfTheGroups) {
  base::Stream stream{23};
  for (int turn = 0; turn < 100; ++turn) {
    auto layers = random_layers(stream, 7);
    for (Layer& layer : layers) layer.parameters = 100'000;
    // The first sum begins early, the others take as many layers as fill 800 kB: two.
    expect_recurrence(layers, rehearsal_of(layers, {{"bucket_bytes", std::int64_t(800'000)}}),
                      {1, 2, 2, 2});
  }
}

TEST(ARehearsedStep, OverlapsTheLatenciesOfSimultaneousSums) {
  base::Stream stream{24};
  for (int turn = 0; turn < 100; ++turn) {
    const auto layers = random_layers(stream, 1 + stream.below(12));
    const double latency = 0.1 * stream.uniform();
    const std::vector<std::size_t> each(layers.size(), 1);
    const double end = sums(layers, each, latency, ring(0, latency)).back().second;
    EXPECT_LE(end, sums(layers, each, latency).back().second + exact);
    const double not_hidden = end - backward(layers);
    expect_step(rehearsal_of(layers, {{"overlap", std::string("layer")}}, latency),
                forward(layers) + backward(layers) + not_hidden + update(layers), not_hidden);
  }
}

TEST(ARehearsedStep, TakesAsLongAsItsLoadingIfThatIsLonger) {
  base::Stream stream{25};
  for (int turn = 0; turn < 100; ++turn) {
    const auto layers = random_layers(stream, 1 + stream.below(12));
    const double end = sums(layers, std::vector<std::size_t>(layers.size(), 1)).back().second;
    const double busy = forward(layers) + end + update(layers);
    Rehearsal rehearsal = rehearsal_of(layers, {{"overlap", std::string("layer")}});
    rehearsal.plan.steps = 6;
    rehearsal.plan.load = Seconds(2 * busy * stream.uniform());
    expect_step(rehearsal, std::max(rehearsal.plan.load.count(), busy), end - backward(layers));
  }
}

TEST(ARehearsedStep, WaitsForItsBatchAtIdlePower) {
  Rehearsal rehearsal = rehearsal_of({{1, 2, 1}}, {});
  rehearsal.machine.device.idle = rehearsal.machine.device.communicate = base::Watts{10};
  rehearsal.machine.device.compute = base::Watts{100};
  rehearsal.plan.load = Seconds(5);
  EXPECT_NEAR(run(rehearsal).device_per_step.value, 3 * 100 + 2 * 10, 1e-5);
}

// Passes of 1 s, loading of 2 s, and after every eighth step an average that takes a minute. The
// loader is then two batches ahead: the passes begin after 0, 1, 2, 4, 6, 8, 10 and 12 s.
TEST(ARehearsedStep, FindsAtMostTwoBatchesReady) {
  Rehearsal rehearsal = rehearsal_of({{1, 0, 10'000'000}}, {});
  rehearsal.method = "local_sgd";
  rehearsal.options = base::Settings("local_sgd", methods::method("local_sgd").options,
                                     {{"period", std::int64_t(8)}});
  rehearsal.plan.memory_bytes_per_second = 1e30;
  rehearsal.plan.load = Seconds(2);
  rehearsal.plan.steps = 16;
  std::vector<double> begins;
  rehearsal.on_span = [&](const virtual_time::Span& span) {
    if (span.rank == 0 && span.what == "forward") begins.push_back(span.begin.count());
  };
  run(rehearsal);
  ASSERT_EQ(begins.size(), 16U);
  const std::array expected = {0, 1, 2, 4, 6, 8, 10, 12};
  for (std::size_t i = 0; i < expected.size(); ++i)
    EXPECT_NEAR(begins[8 + i] - begins[8], expected[i], exact) << i;
}

/// The sum of p parameters takes 6 p / 10^6 s.
constexpr std::int64_t for_a_second = 1'000'000 / 6;

TEST(Bounds, SayWhichLayersExposeMost) {
  // On the clock of the backward pass: c is ready after 1 s and summed in 1 s, b from 2 s to 10 s,
  // a, ready after 3 s, to 11 s. The pass takes 3 s.
  const std::vector<Layer> layers{
      {1, 1, for_a_second}, {1, 1, 8 * for_a_second}, {1, 1, for_a_second}};
  const auto found = bounds_of(rehearsal_of(layers, {{"overlap", std::string("layer")}}));
  const auto& bounds = std::get<Bounds>(found);
  ASSERT_EQ(bounds.sums.size(), 3u);
  constexpr double whole_parameters = 1e-4;
  const double exposed[] = {0, 7, 1};
  const char* const names[] = {"c", "b", "a"};
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_NEAR(bounds.sums[i].exposed.count(), exposed[i], whole_parameters);
    EXPECT_EQ(bounds.sums[i].first, names[i]);
    EXPECT_EQ(bounds.sums[i].last, names[i]);
  }
  EXPECT_NEAR(bounds.communication.count(), 10, whole_parameters);
  EXPECT_NEAR(bounds.overlapped().count(), 10, whole_parameters);
  EXPECT_NEAR(bounds.computing().count(), 6 + update(layers), exact);
}

TEST(Bounds, AreOnlyOfWhatTheModelIsFor) {
  const std::vector<Layer> layers{{1, 1, 1000}};
  const auto not_for = [](const Rehearsal& rehearsal) {
    const auto found = bounds_of(rehearsal);
    const auto* none = std::get_if<NoModel>(&found);
    return none ? none->of : "";
  };
  Rehearsal slow = rehearsal_of(layers, {});
  EXPECT_EQ(not_for(slow), "");
  slow.plan.slow = {.ranks = {2}, .factor = 4};
  EXPECT_EQ(not_for(slow), "slow devices");
  Rehearsal local = rehearsal_of(layers, {});
  local.method = "local_sgd";
  local.options = base::Settings(local.method, methods::method(local.method).options, {});
  EXPECT_EQ(not_for(local), "local_sgd");
  EXPECT_EQ(not_for(rehearsal_of(layers, {{"merge_by", std::string("times")}})),
            "sums that are merged by measured times");
}

}  // namespace bounds_test
}  // namespace parajoule::simulate

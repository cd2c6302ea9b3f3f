#include <algorithm>
#include <array>
#include <numeric>

#include <gtest/gtest.h>

#include "analysis/predict/simulate/profile_file.h"
#include "analysis/predict/simulate/rehearsal.h"
#include "parallel/methods/catalog.h"
#include "parallel/schedule/catalog.h"
#include "where/PARAJOULE_SOURCE.h"

namespace parajoule::simulate {
namespace blocks_test {

constexpr std::array forward{0.01, 0.03, 0.02, 0.01}, backward{0.02, 0.05, 0.01, 0.04};
constexpr std::array<std::int64_t, 5> widths{4, 8, 64, 32, 16};
constexpr double pass = 0.19, infinite = 1e30;

layout::Profile linear_layers() {
  layout::Profile profile;
  for (std::size_t l = 0; l < forward.size(); ++l)
    profile.layers.push_back({.name = "fc",
                              .parameters = widths[l] * widths[l + 1],
                              .shape = {widths[l + 1]},
                              .forward_flops = 2 * widths[l] * widths[l + 1]});
  return profile;
}

/// Four ranks with AdamW. Only passes and bytes on the link take time.
Outcome simulated(const std::string& method, const std::string& key, const base::Value& value,
                  double bandwidth, const layout::Profile& profile = linear_layers()) {
  Rehearsal r;
  r.ranks = r.ranks_per_node = 4;
  r.method = method;
  r.options = base::Settings(method, methods::method(method).options, {{key, value}});
  r.sum = virtual_time::Sum::ring;
  r.machine.device.memory_bytes_per_second = infinite;
  r.machine.node = virtual_time::Link{.latency = base::Seconds(0), .bytes_per_second = bandwidth};
  r.plan = {.layers = {},
            .layout = layout_of(profile),
            .memory_bytes_per_second = infinite,
            .state_vectors = 2,
            .steps = 3};
  for (std::size_t l = 0; l < forward.size(); ++l)
    r.plan.layers.push_back({.forward = base::Seconds(forward[l]),
                             .backward = base::Seconds(backward[l]),
                             .range = r.plan.layout.blocks[l].range,
                             .frozen = std::size_t(profile.layers[l].frozen)});
  return run(r);
}

/// The recurrence of Das et al. for one channel that works in order. Of each layer's all-reduce,
/// the share `early` follows its backward pass, and the rest precedes its next forward pass.
double step_by_recurrence(double bandwidth, double early) {
  const auto exchange = [&](std::size_t l) {
    return 1.5 * 4 * double(widths[l] * widths[l + 1]) / bandwidth;
  };
  double device = 0, channel = 0;
  for (std::size_t l = forward.size(); l-- > 0;) {
    device += backward[l];
    channel = std::max(device, channel) + early * exchange(l);
  }
  for (std::size_t l = 0; l < forward.size(); ++l) {
    channel += (1 - early) * exchange(l);
    device = std::max(device, channel) + forward[l];
  }
  return device;
}

// F-5
TEST(SimulatedBlocks, TakeTheTimeOfTheBubbleRecurrence) {
  for (const double bandwidth : {1e4, 1e5, 3e5, infinite}) {
    const double hybrid =
        simulated("hybrid", "groups", std::int64_t(4), bandwidth).per_step.count();
    EXPECT_NEAR(hybrid, step_by_recurrence(bandwidth, 0.5), 1e-9) << bandwidth;
    EXPECT_GE(hybrid + 1e-9, std::max(pass, 1.5 * 4 * 3104 / bandwidth));
    EXPECT_NEAR(
        simulated("synchronous", "overlap", std::string("layer"), bandwidth).per_step.count(),
        step_by_recurrence(bandwidth, 1), 1e-9)
        << bandwidth;
  }
  for (const std::int64_t groups : {1, 2, 4})
    EXPECT_NEAR(simulated("hybrid", "groups", groups, infinite).per_step.count(), pass, 1e-9);
}

TEST(SimulatedBlocks, ZeroFetchesTheNextBlockDuringAPass) {
  constexpr double bandwidth = 1e7, first_block = 0.75 * 4 * 32 / bandwidth;
  EXPECT_NEAR(simulated("zero", "stage", std::int64_t(3), bandwidth).exposed.count(),
              2 * first_block, 1e-12);
}

TEST(SimulatedBlocks, HoldTheShardAndTheBuffers) {
  constexpr double p = 3104, two_blocks = 2048 + 512;
  const auto bytes = [](std::int64_t stage) {
    return simulated("zero", "stage", stage, infinite).peak_bytes;
  };
  EXPECT_EQ(bytes(1), 8 * p + 8 * p / 4);
  EXPECT_EQ(bytes(2), 4 * p + 16 * p / 4 + 4 * two_blocks);
  EXPECT_EQ(bytes(3), 16 * p / 4 + 8 * two_blocks);
  const double outputs = std::accumulate(widths.begin() + 1, widths.end(), 0.0);
  EXPECT_EQ(simulated("hybrid", "groups", std::int64_t(1), infinite).peak_bytes,
            16 * p / 4 + 4 * 3 * 4 * outputs)
      << "three times the outputs of four samples";
}

TEST(SimulatedBlocks, ShardAndGatherFrozenWeightsInStage3) {
  layout::Profile profile = linear_layers();
  profile.layers.back().name = "last";
  freeze(profile, {"fc"});
  const auto zero = [&](std::int64_t stage) {
    return simulated("zero", "stage", stage, infinite, profile);
  };
  constexpr double trained = 16 * 512 / 4.0 + 8 * 512, frozen = 32 + 512 + 2048;
  constexpr double of_gather = 0.75 * 4;
  EXPECT_EQ(zero(2).peak_bytes, trained + 4 * frozen);
  EXPECT_EQ(zero(3).peak_bytes, trained + 4 * (frozen / 4 + 2048 + 512));
  // The first and the third block take turns in a buffer, and the second keeps the other.
  EXPECT_EQ(zero(3).bytes_per_step, zero(2).bytes_per_step + of_gather * (32 + 2048));
  profile.layers.front().tied = true;
  EXPECT_EQ(zero(3).peak_bytes, trained + 4 * (frozen / 4 + frozen));
  EXPECT_EQ(zero(3).bytes_per_step, zero(2).bytes_per_step);
}

TEST(SimulatedBlocks, ComeFromTheProfileFile) {
  layout::Profile profile = linear_layers();
  profile.layers[0].tied = profile.layers[2].joined = true;
  const auto blocks = layout_of(profile_in(written(profile, "m", "made up"), "m.toml")).blocks;
  ASSERT_EQ(blocks.size(), 3U);
  EXPECT_TRUE(blocks[0].tied);
  EXPECT_EQ(blocks[1].range, (base::Range{32, 32 + 512 + 2048}));
  EXPECT_FALSE(blocks[0].linear() || blocks[1].linear());
  EXPECT_EQ(std::pair(blocks[2].inputs, blocks[2].outputs), std::pair(32UL, 16UL));
}

TEST(SimulatedPipeline, CutsAfterThePooling) {
  const layout::Layout vgg = layout_of(read_profile(PARAJOULE_SOURCE "/models/vgg11.toml"));
  EXPECT_EQ(vgg.width_before(1), 64 * 112 * 112);
}

// Four ranks have four samples together, so four of the microbatches have one each.
TEST(SimulatedPipeline, TakesTheMakespanOfItsSchedule) {
  std::vector<schedule::Cost> costs(forward.size());
  for (std::size_t l = 0; l < forward.size(); ++l)
    costs[l] = {forward[l], backward[l] / 2, backward[l] / 2};
  for (const schedule::Order& order :
       {schedule::gpipe(), schedule::one_f_one_b(), schedule::dapple_b()})
    EXPECT_NEAR(simulated("pipeline", "order", std::string(order.name), infinite).per_step.count(),
                timeline_of(order.make({4, 4}, costs), costs).makespan(), 1e-9)
        << order.name;
}

}  // namespace blocks_test
}  // namespace parajoule::simulate

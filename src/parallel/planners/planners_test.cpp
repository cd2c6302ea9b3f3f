// Items C-n are of SPP, D-n of DAPPLE, and Tn of Zou et al.
#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include <gtest/gtest.h>

#include "base/seed.h"
#include "parallel/planners/dapple.h"
#include "parallel/planners/spp.h"
#include "parallel/planners/zou.h"
#include "parallel/schedule/catalog.h"

namespace parajoule::planners {
namespace planners_test {

using Stages = std::vector<Stage>;

/// At most six blocks and four devices. Every third problem is short of memory.
Problem drawn(int trial) {
  base::Stream stream{std::uint64_t(trial)};
  const auto around = [&](double factor) { return std::pow(factor, 2 * stream.uniform() - 1); };
  const auto up_to = [&](int most) { return 1 + int(stream.uniform() * most); };
  Problem problem;
  std::vector<double> times;
  for (int block = 1 + up_to(5); block > 0; --block) {
    problem.blocks.push_back({20 * around(10), around(10), around(3)});
    times.push_back(around(4));
  }
  problem.time = [times](std::size_t block, double samples) {
    return Passes{times[block] * samples, 2 * times[block] * samples};
  };
  const int devices = 1 + up_to(3), per_node = up_to(devices);
  problem.cluster = {devices, per_node, {30}, {around(5), 0, per_node}};
  if (trial % 3 == 0) problem.cluster.memory_bytes = 300 * around(2);
  problem.batch = 16;
  problem.microbatches = 1 << up_to(4);
  return problem;
}

/// Every plan that fits, with the ranks in their order or, if `scattered`, in any.
std::vector<Stages> every_plan(const Costs& costs, bool scattered) {
  const std::size_t blocks = costs.problem().blocks.size();
  const Cluster& cluster = costs.problem().cluster;
  std::vector<Stages> plans;
  for (unsigned cuts = 0; cuts < 1U << (blocks - 1); ++cuts) {
    Stages unplaced;
    for (std::size_t begin = 0, end = 1; end <= blocks; ++end)
      if (end == blocks || (cuts >> (end - 1) & 1) != 0)
        unplaced.push_back({{std::exchange(begin, end), end}, cluster.consecutive(0, 0)});
    const int count = int(unplaced.size());
    for (int code = 0; count <= cluster.devices && code < std::pow(count, cluster.devices);
         ++code) {
      Stages stages = unplaced;
      std::vector<int> placement;
      for (int rank = 0, rest = code; rank < cluster.devices; ++rank, rest /= count)
        ++stages[std::size_t(placement.emplace_back(rest % count))]
              .devices[std::size_t(rank / cluster.per_node)];
      if ((scattered || std::ranges::is_sorted(placement)) && costs.fits(stages))
        plans.push_back(stages);
    }
  }
  return plans;
}

void expect_near_brute_force(auto planner, auto formula) {
  int without_plan = 0;
  for (int trial = 0; trial < 100; ++trial) {
    const Problem problem = drawn(trial);
    const Costs costs(problem);
    const auto time = [&](const Stages& stages) {
      return formula(costs.resources(stages), problem.microbatches);
    };
    double least = never;
    for (const Stages& stages : every_plan(costs, true)) least = std::min(least, time(stages));
    const std::optional<Plan> plan = planner(problem);
    ASSERT_EQ(plan.has_value(), least < never) << trial;
    without_plan += int(!plan);
    if (!plan) continue;
    EXPECT_TRUE(costs.fits(plan->stages)) << trial;
    EXPECT_EQ(std::ssize(plan->placement()), problem.cluster.devices) << trial;
    EXPECT_LE(time(plan->stages) / least, 1.05) << trial;
  }
  EXPECT_GT(without_plan, 0);
}

TEST(Dapple, IsWithinFivePercentOfBruteForce) {
  expect_near_brute_force(dapple::plan, dapple::latency);
}
TEST(Spp, IsWithinFivePercentOfBruteForce) { expect_near_brute_force(spp::plan, spp::makespan); }

// C-3
TEST(Spp, FindsTheLeastBottleneckForEachNumberOfStages) {
  for (int trial = 0; trial < 100; ++trial) {
    const Problem problem = drawn(trial);
    const Costs costs(problem);
    std::vector<double> least(5, never), found = least;
    for (const Stages& stages : every_plan(costs, false)) {
      double work = 0;
      for (const Resource& each : costs.resources(stages))
        work = std::max(work, problem.microbatches * each.passes.both() + each.ending);
      least[stages.size()] = std::min(least[stages.size()], work);
    }
    for (const Plan& plan : spp::partitions(problem)) found[plan.stages.size()] = plan.objective;
    EXPECT_EQ(found, least) << trial;
  }
}

// C-4
TEST(Spp, KeepsCliquesTogether) {
  const std::vector<int> clique{0, 1, 1, 0, 1, 0, 0, 1};
  std::vector<std::vector<double>> bandwidths;
  for (const int a : clique) {
    bandwidths.emplace_back();
    for (const int b : clique) bandwidths.back().push_back(a == b ? 100 : 1);
  }
  EXPECT_EQ(spp::device_order(bandwidths), (std::vector{0, 3, 5, 6, 1, 2, 4, 7}));
}

// C-5
TEST(Spp, IsNoSlowerThanDataParallelismOrEvenGpipe) {
  for (int trial = 1; trial < 300; trial += 3) {
    const Problem problem = drawn(trial);
    const Costs costs(problem);
    const std::size_t blocks = problem.blocks.size();
    for (const int count : {1, problem.cluster.devices}) {
      Stages stages;
      const int replicas = problem.cluster.devices / count;
      for (std::size_t s = 0, n = std::size_t(count); s < n; ++s)
        stages.push_back({{s * blocks / n, (s + 1) * blocks / n},
                          problem.cluster.consecutive(int(s), replicas)});
      if (!costs.fits(stages)) continue;
      const std::vector<Resource> resources = costs.resources(stages);
      std::vector<schedule::Cost> times;
      for (const Resource& each : resources)
        times.push_back({each.passes.forward, each.passes.backward, 0});
      const auto gpipe = schedule::gpipe().make({int(times.size()), problem.microbatches}, times);
      EXPECT_LE(spp::plan(problem)->makespan, end_of(timeline_of(gpipe, times), resources) + 1e-9)
          << trial;
    }
  }
}

// D-3 and D-4
TEST(Dapple, EstimatesAtMostTheMakespan) {
  for (int stages = 1; stages <= 6; ++stages)
    for (int count = 1; count <= 20; ++count)
      EXPECT_EQ(dapple::latency(std::vector(std::size_t(stages), Resource{{1, 2}}), count),
                3 * (count + stages - 1));
  EXPECT_EQ(dapple::makespan({{{1, 2}, 1}, {{1, 2}}, {{1, 2}, 7}}, 8), 33);
  base::Stream stream{2};
  for (int trial = 0; trial < 300; ++trial) {
    std::vector<Resource> stages(std::size_t(1 + trial % 5));
    for (Resource& stage : stages)
      stage = {{0.8 + 0.4 * stream.uniform(), 1.6 + 0.8 * stream.uniform()}};
    const int count = 2 * int(stages.size()) + trial / 5 % 12;
    EXPECT_NEAR(dapple::latency(stages, count) / dapple::makespan(stages, count), 0.875,
                0.125 + 1e-9);
  }
}

// D-6, with the paper's figures for the embedding and a layer of BERT-large.
TEST(Dapple, PutsHalfOfBertOnEachOfTwoNodes) {
  Problem bert{.blocks = std::vector(25, Block{50'384'896, 12'976'128 / 6.0}),
               .time =
                   [](std::size_t block, double samples) {
                     return block == 0 ? Passes()
                                       : Passes{8.07e-3 * samples / 6, 13.4e-3 * samples / 6};
                   },
               .cluster = {16, 8, {25e9}, {25e9 / 8, 0, 8}},
               .batch = 192,
               .microbatches = 32};
  bert.blocks[0].parameter_bytes = 127'131'648;
  const Stages stages = dapple::plan(bert)->stages;
  ASSERT_EQ(stages.size(), 2U);
  EXPECT_EQ(stages[0].blocks.end, 13U);
  EXPECT_EQ(stages[0].devices, (Devices{8, 0}));
  bert.replicas = 4;
  for (const Plan& plan : {*dapple::plan(bert), *spp::plan(bert)})
    EXPECT_EQ(std::ranges::count(plan.stages, 4, &Stage::replicas), 4);
}

// D-7
TEST(Dapple, PlacesByThreePolicies) {
  using enum dapple::Policy;
  const Devices all{8, 8, 8}, free{4, 5, 8};
  EXPECT_EQ(place(fresh_first, all, free, 5), (Devices{0, 0, 5}));
  EXPECT_EQ(place(append_first, all, free, 5), (Devices{4, 1, 0}));
  EXPECT_EQ(place(scatter_first, all, free, 5), (Devices{3, 2, 0}));
  EXPECT_EQ(place(scatter_first, all, all, 7), (Devices{3, 2, 2}));
  EXPECT_EQ(place(fresh_first, all, free, 10), (Devices{2, 0, 8}));
}

// T1 and T2
TEST(Zou, GivesThePublishedEfficienciesAndServers) {
  for (const auto& [devices, efficiency, overhead] : {std::array{2.0, 0.9167, 0.3333},
                                                      {4, 0.7857, 0.0909},
                                                      {8, 0.6111, 0.0370},
                                                      {16, 0.4231, 0.0169}}) {
    EXPECT_NEAR(zou::efficiency(devices, 0.1), efficiency, 5e-5);
    EXPECT_EQ(zou::most_devices(overhead - 5e-5, 0.8), devices);
    EXPECT_EQ(zou::most_devices(overhead + 5e-5, 0.8), devices - 1);
  }
  EXPECT_EQ(zou::servers(244e6, 8, 1.25e9, 1), 4);
}

}  // namespace planners_test
}  // namespace parajoule::planners

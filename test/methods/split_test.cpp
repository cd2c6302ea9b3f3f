// zero and hybrid on linear networks. Items F-n are of Das et al., On of the study of DDP and FSDP.
#include <atomic>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "networks.h"
#include "parallel/comm/note.h"
#include "parallel/methods/driver.h"
#include "parallel/methods/split/balance.h"
#include "parallel/optimize/catalog.h"
#include "replicas.h"

namespace parajoule::method_tests {
namespace split_test {

std::vector<Case> every_split(const Problem& problem, int ranks) {
  std::vector<Case> all;
  for (const std::int64_t stage : {1, 2, 3})
    all.push_back({"zero", {{"stage", stage}}, problem, ranks});
  for (std::int64_t groups = 1; groups <= ranks; ++groups)
    if (ranks % groups == 0) all.push_back({"hybrid", {{"groups", groups}}, problem, ranks});
  return all;
}

std::string named(const Case& each) {
  return std::string(each.method) + " " + base::written(each.settings.begin()->second) + " on " +
         std::to_string(each.ranks);
}

std::unique_ptr<optimize::Optimizer> adamw(const layout::Layout& layout,
                                           const optimize::Memory& memory) {
  const optimize::Entry& entry = optimize::optimizer("adamw");
  return entry.make({entry.name, entry.options, {}}, layout, memory);
}

// F-1 and O2. Some ranks have no samples, and some no row of the narrow layers.
TEST(SplitModel, EqualsOneProcess) {
  const std::vector<std::int64_t> widths{5, 11, 2, 7, 3};
  for (const trace::MakeOptimizer& optimizer : {trace::MakeOptimizer(), {adamw}}) {
    const Outcome alone = run({.method = "synchronous",
                               .problem = network(widths, {9}),
                               .steps = 20,
                               .optimizer = optimizer});
    for (const std::vector<int>& rows :
         {std::vector{5, 4}, {2, 0, 7}, {0, 0, 8, 1}, {1, 3, 0, 1, 2, 0, 1, 1}})
      for (Case each : every_split(network(widths, rows), int(rows.size()))) {
        each.steps = 20;
        each.optimizer = optimizer;
        each.resume_after = 7;
        expect_near(run(each).finished.back(), alone.finished[0], 1e-12, named(each));
      }
  }
}

TEST(SplitModel, AccumulationAndRecomputationEqualOneProcess) {
  const std::vector<std::int64_t> widths{5, 11, 2, 7, 3};
  const Outcome alone = run({.method = "synchronous", .problem = network(widths, {9}), .steps = 6});
  for (const std::vector<int>& rows : {std::vector{9}, {2, 0, 7}})
    for (const std::int64_t stage : {1, 2, 3})
      for (const auto& [microbatches, recompute] : {std::pair{3, false}, {1, true}, {4, true}}) {
        Case each{"zero",
                  {{"stage", stage},
                   {"microbatches", std::int64_t(microbatches)},
                   {"recompute", recompute}},
                  network(widths, rows),
                  int(rows.size()),
                  6};
        each.resume_after = 3;
        expect_near(run(each).finished.back(), alone.finished[0], 1e-12, named(each));
      }
}

TEST(SplitModel, TransfersInBfloat16OnlyRound) {
  const Problem problem = network({5, 11, 7, 3}, {2, 2, 2});
  const Outcome exact = run({"zero", {}, problem, 3, 4});
  for (const std::int64_t stage : {2, 3}) {
    const Case each{"zero",
                    {{"stage", stage},
                     {"microbatches", std::int64_t(2)},
                     {"transfer", std::string("bfloat16")}},
                    problem,
                    3,
                    4};
    const Outcome rounded = run(each);
    EXPECT_NE(rounded.finished[0], exact.finished[0]);
    expect_near(rounded.finished[0], exact.finished[0], 5e-3, named(each));
  }
}

// F-2
TEST(SplitModel, PartReduceAndPartBroadcastGiveTheBitsOfAnAllReduce) {
  const Problem problem = network({5, 11, 3}, {2, 2, 2, 2});
  const Outcome whole = run({"synchronous", {}, problem, 4, 5});
  EXPECT_EQ(run({"hybrid", {{"groups", std::int64_t(4)}}, problem, 4, 5}).weights, whole.weights);
  for (const std::int64_t stage : {1, 2, 3})
    EXPECT_EQ(run({"zero", {{"stage", stage}}, problem, 4, 5}).weights, whole.weights) << stage;
}

// F-2
TEST(SplitModel, OnlyTheOwnerHasTheOptimizersState) {
  for (Case each : every_split(network({4, 8, 12}, {1, 1, 1, 1}), 4)) {
    std::atomic<int> vectors = 0;
    each.optimizer = [&](const layout::Layout& layout, const optimize::Memory& memory) {
      return adamw(layout, [&](std::size_t count) {
        EXPECT_EQ(count, (4 * 8 + 8 * 12) / 4U);
        ++vectors;
        return memory(count);
      });
    };
    for (const World& world : worlds()) {
      vectors = 0;
      run(each, world);
      // Each rank has two moments. Under mpirun, a process sees at most those of one rank.
      EXPECT_GE(vectors, world.name == "mpi" ? 0 : 2 * each.ranks) << named(each);
    }
  }
}

/// The values that a rank sends in one step, as the transport counts them. Each rank is a node,
/// but the ranks of the MPI test still share memory, where they send `in_shared_memory` more.
void expect_sends(Case made, double values, double in_shared_memory = 0) {
  made.ranks_per_node = 1;
  const methods::Entry& method = methods::method(made.method);
  const base::Settings settings(method.name, method.options, made.settings);
  for (const World& world : worlds())
    world.run(made, [&](comm::Communicator& group, const trace::Clock& clock) {
      const trace::Role role{group.rank(), group.size()};
      trace::Worker worker(
          group, made.problem, role,
          {.clock = clock, .holding = trace::holding_of(method, settings, made.problem, role)});
      methods::Driver driver(method.make(group, settings), worker, {.trains = group.rank()});
      driver.step();
      const std::uint64_t before = group.traffic().bytes;
      driver.step();
      const double sent = double(group.traffic().bytes - before) / sizeof(double);
      EXPECT_EQ(group.all_reduce(sent) / group.size(),
                values + (world.name == "mpi" ? in_shared_memory : 0))
          << named(made) << " in " << world.name;
    });
}

// O4. Stage 3 still has the last two blocks when the backward pass begins, so with 40 blocks it is
// within 2 % of 1.5 all-reduces.
TEST(SplitModel, ZeroSendsAnAllReduceAndStageThreeHalfAsMuchAgain) {
  const Problem problem = network(std::vector<std::int64_t>(41, 4), {1, 1, 1, 1});
  constexpr double block = 4 * 4 * (4 - 1) / 4.0;
  for (const std::int64_t stage : {1, 2})
    expect_sends({"zero", {{"stage", stage}}, problem, 4}, 2 * 40 * block);
  expect_sends({"zero", {{"stage", std::int64_t(3)}}, problem, 4}, (3 * 40 - 2) * block);
  // Stage 2 gathers once, and reduces each microbatch. A bfloat16 is a quarter of these values.
  // Within a node, a block of so few bytes goes whole to everyone, which is four times as much.
  expect_sends({"zero",
                {{"stage", std::int64_t(2)},
                 {"microbatches", std::int64_t(3)},
                 {"transfer", std::string("bfloat16")}},
                problem,
                4},
               (1 + 3) * 40 * block / 4, 3 * (1 + 3) * 40 * block / 4);
}

// F-3. V(G) leaves out the last output with its gradient and the numbers of the samples, and it
// counts a gradient for the data.
TEST(SplitModel, HybridSendsTheVolumeOfTheBalanceEquations) {
  for (const int ranks : {4, 8}) {
    constexpr int batch = 16, first = 16, last = 8;
    const Problem problem =
        network({first, 32, 32, last}, std::vector(std::size_t(ranks), batch / ranks));
    const layout::Layout model = trace::layout_of(problem);
    const methods::Placement at{0, ranks, batch};
    std::map<double, int> groups_by_traffic;
    for (int groups = 1; groups <= ranks; groups *= 2) {
      const double members = double(ranks) / groups;
      double values = (members - 1) * (1 + double(batch) / ranks * (1 + 2 * last - first));
      for (const layout::Block& block : model.blocks)
        values += methods::hybrid::volume(block, groups, at);
      // Within a node, a vector as short as the samples' counts or numbers goes whole to everyone.
      double whole = 0;
      for (const double length : {members, double(batch) / groups})
        if (length * sizeof(double) <= comm::Note::room)
          whole += (members - 1) * (length - length / members);
      expect_sends({"hybrid", {{"groups", std::int64_t(groups)}}, problem, ranks}, values, whole);
      groups_by_traffic[values] = groups;
    }
    EXPECT_EQ(methods::hybrid::best_groups(model, at), groups_by_traffic.begin()->second);
  }
}

TEST(SplitModel, ALayerOf4096On64RanksHasTwoGroups) {
  layout::Layout model;
  model.blocks = {{.range = {0, std::size_t(4096) * 4096}, .inputs = 4096, .outputs = 4096}};
  const methods::Placement at{0, 64, 256};
  EXPECT_EQ(methods::hybrid::best_groups(model, at), 2);
  for (const auto& [groups, megabytes] : {std::pair{1, 8.26}, {2, 6.16}, {64, 132.12}})
    EXPECT_NEAR(4e-6 * methods::hybrid::volume(model.blocks[0], groups, at), megabytes, 0.005);
}

TEST(SplitModel, HybridRefusesGroupsThatCannotWork) {
  using testing::HasSubstr;
  EXPECT_THAT(refusal({"hybrid", {{"groups", std::int64_t(3)}}, toy4(), 4}),
              HasSubstr("does not divide ranks = 4"));
  EXPECT_THAT(refusal({"hybrid", {{"groups", std::int64_t(2)}}, toy4(), 4}),
              HasSubstr("nothing to split"));
}

}  // namespace split_test
}  // namespace parajoule::method_tests

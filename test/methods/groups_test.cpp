// Groups of ranks that count as one rank of a local method, in every world.
#include "parallel/methods/groups.h"

#include <gmock/gmock.h>

#include "every_method.h"
#include "networks.h"
#include "parallel/methods/driver.h"

namespace parajoule::method_tests::groups_test {

using namespace std::string_literals;

Case grouped(int size, Case each) {
  each.group_size = size;
  each.evaluate = true;
  return each;
}

TEST(Groups, GiveTheValuesOfToy4) {
  const Outcome found = run(grouped(2, {"diloco", {{"period", 2L}}, toy4(3), 4, 5}));
  const auto expect = [&](int step, const Row& first, const Row& second) {
    expect_after(found, step, {first, first, second, second}, 1e-9);
  };
  const Row second{0.3773875, 0.434245, 0.4911025}, fourth{0.701088152, 0.806714649, 0.912341146};
  expect(1, {-0.05, -0.035, -0.02}, {0.4, 0.435, 0.47});
  expect(2, second, second);
  expect(4, fourth, fourth);
  expect(5, {0.545924929, 0.650707452, 0.755489974}, {0.855707299, 0.959364522, 1.063021745});
  expect_ends_with(found, {0.700816114, 0.805035987, 0.909255860}, 1e-9);
}

TEST(Groups, OneWithoutAnOuterOptimizerIsSynchronous) {
  const Given plain{{"period", 2L}, {"outer_rate", 1.0}, {"outer_momentum", 0.0}};
  for (const int ranks : {2, 3, 8}) {  // Three of eight have an empty part.
    const Outcome found = run(grouped(ranks, {"diloco", plain, uneven(ranks, 5), ranks, 9}));
    const Outcome wanted = run({"synchronous", {}, uneven(ranks, 5), ranks, 9});
    for (int step = 1; step <= 9; ++step) expect_after(found, step, wanted.weights[step - 1]);
  }
}

TEST(Groups, EqualRanksThatHaveAllTheirSamples) {
  const auto problem = [](const std::vector<int>& rows) {
    Problem made = network({3, 4, 2}, rows);
    made.steps_per_epoch = 3;
    return made;
  };
  for (const auto& [method, given] : std::vector<std::pair<std::string_view, Given>>{
           {"local_sgd", {{"period", 3L}}},
           {"post_local_sgd", {{"period", 2L}, {"from_epoch", 1L}}},
           {"diloco", {{"period", 3L}}},
           {"streaming_diloco", {{"period", 3L}, {"fragments", 1L}}}}) {
    SCOPED_TRACE(method);
    const Outcome found =
        run(grouped(3, {method, given, problem({3, 0, 1, 0, 0, 0, 2, 2, 5}), 9, 8}));
    const Outcome wanted = run({method, given, problem({4, 0, 9}), 3, 8});
    for (int step = 1; step <= 8; ++step)
      for (int rank = 0; rank < 9; ++rank) {
        expect_near(found.after(step, rank), wanted.after(step, rank / 3), 1e-13, "weights");
        EXPECT_EQ(found.after(step, rank), found.after(step, rank / 3 * 3));
      }
    expect_ends_with(found, wanted.finished[0]);
  }
}

TEST(Groups, SendOnlyTheirPartToTheirPeers) {
  constexpr int model = 8 * 960, groups = 3, size = 2, count_of_samples = 8;
  const auto sent = [](std::string_view method, Given given, int steps) {
    given["period"] = 3L;
    const Case each{.method = method,
                    .settings = given,
                    .problem = varied(6, 960),
                    .ranks = 6,
                    .steps = steps,
                    .ranks_per_node = 1,
                    .group_size = size};
    std::uint64_t bytes = 0;
    for (const auto& traffic : run(each).traffic) bytes += traffic.bytes;
    return bytes / 6;
  };
  constexpr int gather = (size - 1) * model / size, local = 2 * gather + count_of_samples;
  for (const auto& [method, given] :
       {std::pair{"diloco", Given()}, {"post_local_sgd", Given{{"from_epoch", 0L}}}}) {
    EXPECT_EQ(sent(method, given, 2) - sent(method, given, 1), local) << method;
    EXPECT_EQ(sent(method, given, 3) - sent(method, given, 2),
              local + 2 * (groups - 1) * model / (groups * size) + gather)
        << method;
  }
}

void expect_buffers_and_state(const Case& each, comm::Communicator& world) {
  const auto row = [](base::Vector x) { return Row(x.as<double>().begin(), x.as<double>().end()); };
  const methods::Entry& method = methods::method(each.method);
  trace::Worker worker(world, each.problem, {world.rank(), 4});
  methods::Driver driver(
      make_in_groups(method, world, {method.name, method.options, each.settings}, 2), worker,
      {.trains = world.rank()});
  driver.step();
  const base::Vector evaluated = world.allocate(base::Element::float64, 3);
  driver.evaluation_weights(worker.spare(), evaluated);
  EXPECT_EQ(row(evaluated), mean(each.problem.buffers));
  EXPECT_EQ(row(worker.buffers()), each.problem.buffers[world.rank()]);
  driver.step();
  EXPECT_EQ(row(worker.buffers()), mean(each.problem.buffers));
  base::Archive state;
  driver.save(state);
  for (const char* name : {"outer", "velocity"})
    EXPECT_EQ(state.entries().at(name).size(), world.rank() % 2 == 0 ? 16 : 8);
}

TEST(Groups, AverageAllRunningStatisticsAndKeepAPartOfTheOuterState) {
  Case each{"diloco", {{"period", 2L}}, toy4(3), 4};
  each.problem.buffers = {{1, 2, 3}, {8, 0, 4}, {16, 5, 0}, {3, 3, 64}};
  for (const World& world : worlds())
    world.run(each, [&](comm::Communicator& all, const trace::Clock&) {
      expect_buffers_and_state(each, all);
    });
}

TEST(Groups, AreRefusedWhereTheyCannotRun) {
  using testing::HasSubstr;
  EXPECT_EQ(refusal(grouped(3, {"diloco", {}, toy4(), 4})),
            "group_size = 3: must divide ranks = 4");
  EXPECT_THAT(refusal(grouped(2, {"adpsgd", {}, toy4(), 4})),
              HasSubstr("these methods do: local_sgd, post_local_sgd, diloco, streaming_diloco"));
  EXPECT_THAT(refusal(grouped(2, {"diloco", {{"compression", "topk"s}}, toy4(), 4})),
              HasSubstr("choose one of none, half, four_bits"));
}

}  // namespace parajoule::method_tests::groups_test

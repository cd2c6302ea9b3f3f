// SSP and DSSP in every world: in a given order they are ASP, and no rank gets further ahead than
// the bound. What depends on time is tested in waiting_test.cpp.
#include <gmock/gmock.h>

#include "every_method.h"
#include "served.h"

namespace parajoule::method_tests {
namespace ssp_test {

using testing::HasSubstr;

TEST(Ssp, IsAspInAnyOrderWithinTheBound) {  // I6
  for (const int trainers : {1, 2, 3, 4, 7})
    for (const std::int64_t servers : {1, 2}) {
      Case made{.method = "asp",
                .settings = {{"servers", servers}},
                .problem = layered(uneven(trainers, 37)),
                .ranks = trainers + int(servers),
                .steps = 9,
                .evaluate = true};
      made.problem.events = one_by_one(trainers);
      made.problem.events.insert(made.problem.events.begin(), {{0}, {0}});
      const Outcome wanted = run(made);
      made.method = "ssp";
      made.settings["bound"] = std::int64_t(7);
      EXPECT_TRUE(run(made) == wanted) << trainers;
      if (servers > 1) continue;
      made.method = "dssp";
      made.settings = {{"lower", std::int64_t(7)}, {"range", std::int64_t(0)}};
      EXPECT_TRUE(run(made) == wanted) << trainers;
    }
}

TEST(Ssp, WithABoundOfZeroIsBspForPlainSgd) {  // I5, where a rank's gradient is what it is
  const std::vector<Row> first{{1}, {2}, {3}, {4}}, others{{-2}, {1}, {0.5}, {3}};
  const Problem problem = Problem::given_gradients({first, others});
  const Case bsp{.method = "bsp", .problem = problem, .ranks = 5, .steps = 6};
  Case ssp = bsp;
  ssp.method = "ssp";
  ssp.settings = {{"bound", std::int64_t(0)}};
  for (const World& world : worlds())
    expect_near(run(ssp, world).finished[0], run(bsp, world).finished[0], 1e-14, "the end");
}

TEST(Ssp, RefusesOrdersInWhichARankWouldWait) {
  Case made{.method = "ssp",
            .settings = {{"bound", std::int64_t(2)}},
            .problem = toy4(),
            .ranks = 5,
            .steps = 6};
  made.problem.events = {{0}, {0}, {1}, {2}, {3}};
  EXPECT_THAT(refusal(made), HasSubstr("events: rank 0 would be 3 steps ahead"));
  made.problem.events = {{0}, {1}, {2}};
  EXPECT_THAT(refusal(made), HasSubstr("rank 3 never takes a step"));
  made.problem.events = {{0}, {1}, {2}, {3}, {4}};
  EXPECT_THAT(refusal(made), HasSubstr("events[4]: must be one rank that trains"));
}

/// How far apart ranks are at most when a gradient comes, with a first rank that is quicker.
std::int64_t largest_gap(const World& world, std::string_view method, const Given& settings) {
  constexpr int trainers = 4;
  Problem problem = varied(trainers, 5);
  problem.durations = {{0}, {0.001}, {0.001}, {0.002}};
  const Case made{.method = method,
                  .settings = settings,
                  .problem = problem,
                  .ranks = trainers + 1,
                  .steps = 12};
  Row found;
  world.run(made, [&](comm::Communicator& group, const trace::Clock& clock) {
    Listening server(group, clock, trainers);
    take_part(made, server, clock);
    const double gap = group.all_reduce(group.rank() == trainers ? double(server.largest_gap) : 0);
    if (group.rank() == 0) found = {gap};
  });
  return std::int64_t(world.share(found)[0]);
}

TEST(Ssp, KeepsWithinItsBounds) {  // L4
  for (const World& world : worlds()) {
    EXPECT_LE(largest_gap(world, "bsp", {}), 1);
    for (const std::int64_t bound : {0, 1, 3})
      EXPECT_LE(largest_gap(world, "ssp", {{"bound", bound}}), bound + 1);
    const Given dynamic{{"lower", std::int64_t(1)}, {"range", std::int64_t(3)}};
    EXPECT_LE(largest_gap(world, "dssp", dynamic), 1 + 3 + 1);
  }
}

}  // namespace ssp_test
}  // namespace parajoule::method_tests

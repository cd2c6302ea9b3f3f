// Gossip and group methods in virtual time: slow ranks, many ranks, and how stale gradients are.
#include <algorithm>
#include <numeric>

#include <gtest/gtest.h>

#include "base/seed.h"
#include "gossip.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/driver.h"
#include "parallel/trace/virtual.h"

namespace parajoule::method_tests {
namespace own_pace_test {

struct Timed {
  std::vector<Row> ends;                      ///< of each step of each rank, in seconds
  std::vector<methods::Staleness> staleness;  ///< that any rank has counted
};

/// Ranks take `steps` steps each; those of rank r take `seconds[r]`.
Timed timed(const Case& made, const Row& seconds) {
  const methods::Entry& method = methods::method(made.method);
  const base::Settings settings(method.name, method.options, made.settings);
  Problem problem = varied(int(seconds.size()), 100);
  problem.durations.clear();
  for (const double each : seconds) problem.durations.push_back({each});
  problem.link = {.latency = base::Seconds(1e-4), .bytes_per_second = 1e6};
  Timed found{.ends = std::vector<Row>(seconds.size()), .staleness = {}};
  virtual_time::World world(made.ranks, trace::virtual_options(problem, made.ranks_per_node));
  world.run([&](comm::Communicator& group) {
    const methods::Role role = method.role(group.rank(), made.ranks, group.nodes(), settings);
    trace::Worker worker(group, problem, {.trainer = role.trains, .trainers = int(seconds.size())},
                         {.clock = trace::clock_of(world)});
    methods::Driver driver(method.make(group, settings), worker, role);
    driver.train([&] {
      for (std::int64_t step = 0; step < made.steps; ++step) {
        worker.begin_step(step);
        driver.step();
        found.ends[std::size_t(*role.trains)].push_back(world.now().count());
      }
    });
    driver.finish();
    for (const auto& one : driver.method().staleness()) found.staleness.push_back(one);
  });
  return found;
}

/// Steps a second of each rank until the quickest has taken all of its own.
Row paces(const Timed& found) {
  double end = found.ends[0].back();
  for (const Row& own : found.ends) end = std::min(end, own.back());
  Row each;
  for (const Row& own : found.ends)
    each.push_back(double(std::ranges::upper_bound(own, end) - own.begin()) / end);
  return each;
}

double sum(const Row& row) { return std::accumulate(row.begin(), row.end(), 0.0); }

TEST(OwnPace, SparesTheOthersASlowRank) {  // Q5, S5
  const Given free{{"mode", std::string("free")}};
  for (int slow = 0; slow < 4; ++slow) {
    Row seconds(4, 1);
    seconds[std::size_t(slow)] = 4;
    const double together = sum(paces(timed(gossip("synchronous", {}, {}, 4, 200), seconds)));
    EXPECT_NEAR(together, 1, 0.01);
    for (const auto& [method, given] : {std::pair("adpsgd", Given()),
                                        {"prague", {}},
                                        {"gossip_pull", free},
                                        {"gossip_push", free}}) {
      const Row found = paces(timed(gossip(method, given, {}, 4, 200), seconds));
      EXPECT_GE(sum(found), 2.5 * together) << method << ", slow rank " << slow;
      EXPECT_GE(sum(found) - found[std::size_t(slow)], 0.9 * 3) << method << ", " << slow;
    }
  }
}

TEST(OwnPace, OfPragueIsHeldUpWithoutItsFilter) {
  const Given all{{"slowdown_threshold", std::int64_t(0)}};
  EXPECT_LT(sum(paces(timed(gossip("prague", all, {}, 4, 200), {1, 1, 1, 4}))), 2.5);
}

TEST(OwnPace, OfPragueWithOneGroupOfAllIsSynchronous) {  // I7
  Problem problem = varied(4, 3);
  problem.durations = {{1}, {2}, {1}, {3}};
  const World& world = worlds().back();
  const Outcome found =
      run(gossip("prague", {{"group_size", std::int64_t(4)}}, problem, 4, 9), world);
  const Outcome other = run(gossip("synchronous", {}, problem, 4, 9), world);
  for (int step = 1; step <= 9; ++step) expect_after(found, step, other.weights[step - 1]);
}

TEST(OwnPace, CountsTheAveragesThatASlowRankMisses) {
  // Rank 1 averages with rank 0 four times in each of its steps, until it has finished.
  const Timed found = timed(gossip("adpsgd", {}, {}, 2, 40), {4, 1});
  for (const methods::Staleness& of : found.staleness) {
    EXPECT_EQ(of.gradients, 40);
    EXPECT_EQ(of.sum, 40);
    EXPECT_NEAR(double(of.most), of.rank == 0 ? 4 : 1, of.rank == 0 ? 1 : 0);
  }
}

TEST(OwnPace, OfServedRanksStandsInTheServersLog) {  // L4
  const auto most = [](std::string_view method, const Given& given) {
    std::pair<std::int64_t, std::int64_t> lead_and_staleness;
    for (const auto& of : timed(gossip(method, given, {}, 4, 40), {1, 1.1, 8}).staleness)
      lead_and_staleness = {std::max(lead_and_staleness.first, of.lead.value_or(0)),
                            std::max(lead_and_staleness.second, of.most)};
    return lead_and_staleness;
  };
  EXPECT_EQ(most("bsp", {}), std::pair(std::int64_t(1), std::int64_t(0)));
  const auto [lead, staleness] = most("ssp", {{"bound", std::int64_t(3)}});
  EXPECT_EQ(lead, 3 + 1);
  EXPECT_GE(staleness, 2 * 4);
  EXPECT_LE(staleness, (2 * 3 + 1) * 2);
  EXPECT_LE(most("dssp", {{"lower", std::int64_t(1)}, {"range", std::int64_t(3)}}).first, 4 + 1);
  EXPECT_GT(most("asp", {}).first, 30);
}

TEST(ShuffledRing, MixesManyRanksQuickerThanAFixedOne) {  // Q2
  for (const auto& [ranks, contraction] : {std::pair(16, 0.288889), {64, 0.322751}}) {
    base::Stream stream{1};
    std::vector<Row> start(std::size_t(ranks), Row(200));
    for (Row& row : start) std::ranges::generate(row, [&] { return stream.normal(); });
    const auto left = [&, ranks = ranks](const std::string& topology) {
      const Case made = gossip("dpsgd", {{"topology", topology}}, still(start), ranks, 10);
      return consensus_distance(run(made, worlds().back()).weights.back()) /
             consensus_distance(start);
    };
    EXPECT_NEAR(std::pow(left("shuffled_ring"), 0.1), contraction, 0.25 * contraction);
    EXPECT_LT(left("shuffled_ring"), 1e-3 * left("ring"));
  }
}

}  // namespace own_pace_test
}  // namespace parajoule::method_tests

// Links of virtual machines, whose latency and bandwidth are known, are measured as real ones are.
#include "analysis/predict/simulate/links.h"

#include <gtest/gtest.h>

#include "base/error.h"
#include "parallel/virtual_time/world.h"

namespace parajoule::simulate {
namespace links_test {

using base::Seconds;

constexpr std::size_t count = 100'000;

LinkTimes measured(int ranks, const virtual_time::Options& options) {
  virtual_time::World virtually(ranks, options);
  LinkTimes times;
  virtually.run([&](comm::Communicator& world) {
    LinkMeter meter(world, count, [&] { return virtually.now(); });
    const Seconds took = meter.measure();
    EXPECT_GT(took.count(), 0);
    if (world.rank() == 0) times = meter.times();
  });
  return times;
}

void expect_near(const std::optional<virtual_time::Link>& found, const virtual_time::Link& real) {
  ASSERT_TRUE(found);
  EXPECT_NEAR(found->latency / real.latency, 1, 0.01);
  EXPECT_NEAR(*found->bytes_per_second / *real.bytes_per_second, 1, 0.01);
  EXPECT_EQ(found->half_duplex, real.half_duplex);
  EXPECT_EQ(found->eager_bytes, real.eager_bytes);
}

TEST(Links, OfANodeAndANetworkAreFoundFromTransfers) {
  const virtual_time::Link node{.latency = Seconds(2e-6), .bytes_per_second = 8e9};
  const virtual_time::Link network{
      .latency = Seconds(3e-5), .bytes_per_second = 1.25e9, .shared_by = 2};
  const Links found = fitted(measured(4, {.ranks_per_node = 2, .node = node, .network = network}));
  expect_near(found.node, node);
  expect_near(found.network, network);
}

TEST(Links, AreFoundIfRanksAlternateBetweenNodes) {
  const virtual_time::Link node{.latency = Seconds(2e-6), .bytes_per_second = 8e9};
  const virtual_time::Link network{
      .latency = Seconds(3e-5), .bytes_per_second = 1.25e7, .shared_by = 2};
  virtual_time::World virtually(4, {.ranks_per_node = 2, .node = node, .network = network});
  LinkTimes times;
  virtually.run([&](comm::Communicator& world) {
    const auto alternating = world.group(std::vector{0, 2, 1, 3});
    LinkMeter meter(*alternating, count, [&] { return virtually.now(); });
    meter.measure();
    if (world.rank() == 0) times = meter.times();
  });
  expect_near(fitted(times).network, network);
}

TEST(Links, ThatGoOneWayAtATimeAreRecognised) {
  const virtual_time::Link tcp{.latency = Seconds(5e-5),
                               .bytes_per_second = 1.2e8,
                               .half_duplex = true,
                               .eager_bytes = 65536};
  const Links found = fitted(measured(2, {.ranks_per_node = 1, .network = tcp}));
  EXPECT_FALSE(found.node) << "a rank alone on its node has no such link";
  expect_near(found.network, tcp);
}

TEST(Links, OfOneNodeTellNothingOfANetwork) {
  const virtual_time::Link node{.latency = Seconds(1e-6), .bytes_per_second = 1e10};
  const Links found = fitted(measured(3, {.node = node}));
  expect_near(found.node, node);
  EXPECT_FALSE(found.network);
}

TEST(Links, OfUnequalNodesAreRefused) {
  try {
    measured(3, {.ranks_per_node = 2});
    ADD_FAILURE() << "two nodes have three ranks";
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::usage);
    EXPECT_STREQ(error.what(), "3 ranks on 2 nodes: start equally many on each node");
  }
}

}  // namespace links_test
}  // namespace parajoule::simulate

// Eight threads average at their own pace, with random sleeps and no gradients: none may wait for
// ever, and the sum of their weights must stay.
#include <chrono>
#include <future>
#include <thread>

#include <gtest/gtest.h>

#include "base/seed.h"
#include "gossip.h"
#include "parallel/comm/threads.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/driver.h"

namespace parajoule::method_tests {
namespace no_lost_update_test {

constexpr int ranks = 8;
/// Steps between two meetings of all ranks.
constexpr int stretch = 100;

/// Whether a rank wants to go on after so many steps.
using GoesOn = std::function<bool(std::int64_t steps)>;

void take_part(const Case& made, comm::Communicator& world, const GoesOn& goes_on) {
  const methods::Entry& method = methods::method(made.method);
  base::Stream stream{std::uint64_t(world.rank())};
  const auto sleep = [&](base::Seconds) {
    if (stream.below(4) == 0)
      std::this_thread::sleep_for(std::chrono::microseconds(stream.below(400)));
  };
  Problem problem = still(scattered(ranks));
  problem.durations = {{1}};
  trace::Worker worker(world, problem, {.trainer = world.rank(), .trainers = ranks},
                       {.clock = {.now = trace::real_clock().now, .spend = sleep}});
  methods::Driver driver(method.make(world, {method.name, method.options, made.settings}), worker,
                         {.trains = world.rank()});
  const base::Vector evaluated = worker.spare();
  std::int64_t steps = 0;
  do {
    for (const std::int64_t end = steps + stretch; steps < end; ++steps) {
      worker.begin_step(steps);
      driver.step();
      sleep({});
    }
    driver.evaluation_weights(evaluated, worker.buffers());
    const Row wanted = mean(problem.start);
    for (std::size_t k = 0; k < wanted.size(); ++k)
      EXPECT_NEAR(evaluated.as<double>()[k], wanted[k], 1e-9) << made.method << ", step " << steps;
  } while (world.minimum(double(goes_on(steps))) > 0);
  driver.finish();
}

/// All methods at once, which also makes the order of the threads less regular.
void expect_conserved(const GoesOn& goes_on) {
  std::vector<std::future<void>> runs;
  for (const Case& made : unscripted_methods()) {
    if (made.method == "gossip_pull") continue;  // one side of a pull stays as it is
    runs.push_back(std::async(std::launch::async, [made, &goes_on] {
      comm::Threads(ranks, {.give_up = base::Seconds(60), .ranks_per_node = made.ranks_per_node})
          .run([&](comm::Communicator& world) { take_part(made, world, goes_on); });
    }));
  }
  for (auto& run : runs) run.get();
}

TEST(NoLostUpdate, InFiveSeconds) {  // Q4, S4
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(5);
  expect_conserved([&](std::int64_t) { return std::chrono::steady_clock::now() < end; });
}

TEST(NoLostUpdate, InAHundredThousandExchanges) {
  // In adpsgd, four of the ranks begin one in each step.
  expect_conserved([](std::int64_t steps) { return 4 * steps < 100'000; });
}

}  // namespace no_lost_update_test
}  // namespace parajoule::method_tests

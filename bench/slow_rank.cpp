// Four or more ranks over MPI that compute by sleeping, the last one four times as long as the
// others: steps a second of all ranks until the quickest has taken its share, against
// `synchronous`. Then what a service costs that nobody asks.
//
//   mpirun --oversubscribe -n 4 bench_slow_rank [ROUNDS [STEPS [RANKS_PER_NODE]]]

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "bench/sleeping_worker.h"
#include "bench/spread.h"
#include "parallel/comm/transport/mpi.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/driver.h"

namespace parajoule::bench {
namespace {

using base::Seconds;
using Clock = std::chrono::steady_clock;

constexpr std::size_t parameters = 100'000;
constexpr Seconds pass{0.02};
constexpr double slowdown = 4;

struct Way {
  std::string_view method;
  std::map<std::string, base::Value> options = {};
  std::vector<double> steps_a_second = {};
};

simulate::Plan plan_of(const comm::Communicator& world) {
  const Seconds own = world.rank() + 1 == world.size() ? slowdown * pass : pass;
  simulate::Plan plan{.layers = {{.backward = own, .range = {0, parameters}}},
                      .layout = {},
                      .ranks_that_train = world.size()};
  plan.layout.parameters.push_back(
      {.name = "all", .shape = {std::int64_t(parameters)}, .range = {0, parameters}});
  return plan;
}

methods::Driver made(const Way& way, comm::Communicator& world, methods::Worker& worker) {
  const methods::Entry& method = methods::method(way.method);
  return {method.make(world, {method.name, method.options, way.options}),
          worker,
          {.trains = world.rank()}};
}

double steps_a_second(const Way& way, comm::Communicator& world, int steps) {
  const simulate::Plan plan = plan_of(world);
  SleepingWorker worker(world, plan, SleepingWorker::Computes::in_time);
  methods::Driver driver = made(way, world, worker);
  driver.resume();
  world.barrier();
  const auto begin = Clock::now();
  std::vector<double> ends;
  for (int step = 0; step < steps; ++step) {
    worker.begin_step(step);
    driver.step();
    ends.push_back(Seconds(Clock::now() - begin).count());
  }
  driver.finish();
  const double end = world.minimum(ends.back());
  return world.all_reduce(double(std::ranges::upper_bound(ends, end) - ends.begin())) / end;
}

/// Of a core, on the rank where it is most: rank 0 of `prague` has two services.
double cost_of_waiting(comm::Communicator& world) {
  constexpr Seconds quiet{2};
  const simulate::Plan plan = plan_of(world);
  SleepingWorker worker(world, plan, SleepingWorker::Computes::in_time);
  methods::Driver driver = made({"prague"}, world, worker);
  driver.resume();
  const std::clock_t before = std::clock();
  std::this_thread::sleep_for(quiet);
  const double used = double(std::clock() - before) / CLOCKS_PER_SEC;
  driver.finish();
  return world.maximum(used / quiet.count());
}

void measure(comm::Communicator& world, int rounds, int steps) {
  const std::map<std::string, base::Value> free{{"mode", std::string("free")}};
  std::vector<Way> ways{
      {"synchronous"}, {"adpsgd"}, {"prague"}, {"gossip_pull", free}, {"gossip_push", free}};
  for (int round = 0; round < rounds; ++round)
    for (Way& way : ways) way.steps_a_second.push_back(steps_a_second(way, world, steps));
  const double waiting = cost_of_waiting(world);
  if (world.rank() != 0) return;
  fmt::print(
      "{} ranks on {} nodes, {} steps; times synchronous: median (least ... most); ideal {}\n",
      world.size(), world.nodes().count(), steps,
      (slowdown * (world.size() - 1) + 1) / world.size());
  for (const Way& way : ways)
    fmt::print("{:12} {}\n", way.method,
               spread(ratios(way.steps_a_second, ways[0].steps_a_second)));
  fmt::print("waiting services: {:.2f} % of a core\n", 100 * waiting);
}

}  // namespace
}  // namespace parajoule::bench

int main(int count, char** arguments) {
  using namespace parajoule;
  const auto given = [&](int place, int fallback) {
    return count > place ? std::max(1, int(std::strtol(arguments[place], nullptr, 10))) : fallback;
  };
  try {
    comm::Options options;
    if (count > 3) options.ranks_per_node = given(3, 1);
    comm::Mpi(options).run(
        [&](comm::Communicator& world) { bench::measure(world, given(1, 3), given(2, 60)); });
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s\n", error.what());
    return 1;
  }
}

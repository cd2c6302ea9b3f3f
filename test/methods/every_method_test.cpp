// What every method must hold, one after the other and in every world; its own formula stands in
// its own file.
#include "every_method.h"

#include <set>
#include <string_view>

#include <gtest/gtest.h>

#include "parallel/comm/collectives/sums.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/driver.h"
#include "parallel/methods/groups.h"
#include "passing.h"

namespace parajoule::method_tests {
namespace every_method_test {

std::string told(const Case& each) {
  std::string text = std::string(each.method) + " on " + std::to_string(each.ranks);
  for (const auto& [name, value] : each.settings) text += ", " + name + " " + base::written(value);
  return text + ", group_size " + std::to_string(each.group_size);
}

TEST(EveryMethod, IsAmongThoseTried) {
  std::set<std::string_view> known, tried;
  for (const methods::Entry& method : methods::methods()) known.insert(method.name);
  for (const Case& each : every_method(4)) tried.insert(each.method);
  EXPECT_EQ(tried, known);
}

TEST(EveryMethod, GoesOnFromWhatItSavedAfterAnyStep) {
  for (const int ranks : {1, 3, 4})
    for (const Case& each : every_method(ranks)) {
      SCOPED_TRACE(told(each));
      const methods::Entry& method = methods::method(each.method);
      if (ranks == 1 || !method.traits(method.defaults()).drains) expect_goes_on(each);
    }
}

TEST(EveryMethod, EndsWithOneModelOnAllRanksThatTrain) {
  for (const int ranks : rank_counts)
    for (Case each : every_method(ranks)) {
      SCOPED_TRACE(told(each));
      each.evaluate = true;
      const Outcome found = run(each);
      // One that serves has no weights of its own; it is told those that are evaluated.
      const methods::Entry& method = methods::method(each.method);
      const auto serving = method.traits({method.name, method.options, each.settings}).serving;
      const auto& weights = serving == methods::Serving::sums ? found.evaluated : found.finished;
      for (const Row& row : weights) EXPECT_EQ(row, found.finished[0]);
    }
}

/// Trains, or serves, from the first step to the last one and through `finish`. Then nothing is
/// under way, with the method still there: its end would wait for what is.
void run_rank(const Case& each, comm::Communicator& everyone, const trace::Clock& clock) {
  comm::Summing summing(everyone);
  Tally tally;
  Tallied group(summing, tally);
  const methods::Entry& method = methods::method(each.method);
  const base::Settings settings(method.name, method.options, each.settings);
  std::vector<methods::Role> parts;
  int trainers = 0;
  for (int rank = 0; rank < each.ranks; ++rank) {
    parts.push_back(method.role(rank, each.ranks, group.nodes(), settings));
    trainers += parts.back().trains.has_value();
  }
  const methods::Role& own = parts[std::size_t(group.rank())];
  const trace::Role role{.trainer = own.trains, .trainers = trainers};
  trace::Worker worker(group, each.problem, role,
                       {.clock = clock,
                        .epochs = 2,
                        .holding = trace::holding_of(method, settings, each.problem, role)});
  methods::Driver driver(make_in_groups(method, group, settings, each.group_size), worker, own);
  driver.train([&] {
    double largest = 0;
    for (const methods::Role& part : parts) largest = std::max(largest, part.share);
    const auto steps = std::int64_t(double(each.steps) * own.share / largest + 0.5);
    for (std::int64_t step = 0; step < steps; ++step) {
      worker.begin_step(step);
      driver.step();
    }
  });
  driver.finish();
  EXPECT_EQ(tally.over.load(), tally.begun.load())
      << told(each) << ": of what rank " << group.rank() << " began";
  // A message to somebody who never takes it would be under way for ever.
  EXPECT_EQ(everyone.all_reduce(double(tally.sent - tally.received)), 0) << told(each);
}

TEST(EveryMethod, LeavesNothingUnderWayAfterTheEnd) {
  for (const World& world : worlds())
    for (const int ranks : rank_counts) {
      std::vector<Case> all = every_method(ranks);
      for (Case each : unscripted_methods()) {
        each.problem = uneven(ranks, 37);
        each.ranks = ranks;
        each.steps = 8;
        all.push_back(std::move(each));
      }
      for (const Case& each : all)
        world.run(each, [&](comm::Communicator& everyone, const trace::Clock& clock) {
          run_rank(each, everyone, clock);
        });
    }
}

TEST(Averaging, ConservesTheSumOfTheWeights) {
  // DASO hands one rank's weights to its node, and a pull goes to where a rank once was.
  const std::set<std::string_view> averages{
      "delayed_averaging", "cocod_sgd", "local_sgd", "post_local_sgd", "oldsgd",
      "biased_local_sgd",  "dpsgd",     "noloco",    "prague"};
  for (const int ranks : {2, 3, 4, 5, 8}) {
    std::vector<Row> start;
    for (int r = 0; r < ranks; ++r)
      for (Row& row = start.emplace_back(); row.size() < 37;)
        row.push_back(1 + r * r - 0.1 * double(row.size()));
    for (Case each : every_method(ranks)) {
      // The ranks of a group cannot start apart.
      if (!averages.contains(each.method) || each.group_size > 1) continue;
      SCOPED_TRACE(told(each));
      each.problem = still(start);
      if (each.method == "post_local_sgd") each.settings["from_epoch"] = std::int64_t(0);
      if (each.method == "biased_local_sgd")
        each.settings.insert_or_assign("slow_steps", std::int64_t(4));
      const Outcome found = run(each);
      for (const auto& after : found.weights)
        expect_near(mean(after), mean(start), 1e-12, "mean of the replicas");
      for (const Row& row : found.finished) expect_near(row, mean(start), 1e-12, "mean at the end");
    }
  }
}

}  // namespace every_method_test
}  // namespace parajoule::method_tests

// Who waits for whom with a parameter server, in virtual time: against the rules of the papers,
// played through with a list of what happens next.
#include <cmath>
#include <functional>
#include <limits>
#include <map>
#include <memory>

#include <gtest/gtest.h>

#include "base/seed.h"
#include "parallel/methods/server/dssp.h"
#include "parallel/trace/virtual.h"
#include "served.h"

namespace parajoule::method_tests {
namespace waiting_test {

constexpr double never = std::numeric_limits<double>::infinity();

/// What a server decides by: of each rank that has not taken its last step, its pushes and when the
/// last two came.
struct Pushes {
  std::int64_t count = 0;
  double latest = 0, earlier = 0;
};
using State = std::map<int, Pushes>;

std::int64_t ahead(const State& state, int rank) {
  std::int64_t fewest = state.at(rank).count;
  for (const auto& [other, pushes] : state) fewest = std::min(fewest, pushes.count);
  return state.at(rank).count - fewest;
}

/// Whether a rank that has just pushed goes on at once; and whether one that waits does now.
struct Rule {
  std::function<bool(const State&, int rank)> goes_on, waited_enough;
};

/// The ranks take passes of these seconds, [rank][step], and nothing else takes time.
std::vector<Arrival> played(const std::vector<std::vector<double>>& passes, const Rule& rule) {
  State state;
  std::vector<double> next;
  std::vector<int> waiting;
  std::vector<Arrival> arrivals;
  for (const auto& own : passes) {
    state[int(next.size())] = {};
    next.push_back(own.front());
  }
  const auto go_on = [&](int rank, double now) {
    const auto& own = passes[std::size_t(rank)];
    const auto step = std::size_t(state.at(rank).count);
    next[std::size_t(rank)] = step < own.size() ? now + own[step] : never;
    if (step == own.size()) state.erase(rank);
  };
  while (!state.empty()) {
    const auto first = std::ranges::min_element(next);
    const double now = *first;
    const int rank = int(first - next.begin());
    *first = never;
    Pushes& pushes = state.at(rank);
    pushes = {.count = pushes.count + 1, .latest = now, .earlier = pushes.latest};
    arrivals.push_back({rank, base::Seconds(now)});
    if (rule.goes_on(state, rank))
      go_on(rank, now);
    else
      waiting.push_back(rank);
    for (bool again = true; again;) {  // one that ends may let others go on
      again = false;
      for (const int other : std::vector(waiting)) {
        if (!rule.waited_enough(state, other)) continue;
        std::erase(waiting, other);
        go_on(other, now);
        again = true;
      }
    }
  }
  return arrivals;
}

Rule ssp(std::int64_t bound) {
  const auto within = [=](const State& state, int rank) { return ahead(state, rank) <= bound; };
  return {within, within};
}

/// Algorithms 1 and 2 of arXiv:1908.11848; `clamped`: up to s_U + 1 steps ahead at a push.
Rule dssp(std::int64_t lower, std::int64_t range, bool clamped) {
  const auto extra = std::make_shared<std::map<int, std::int64_t>>();
  const auto goes_on = [=](const State& state, int p) {
    std::int64_t& r_p = (*extra)[p];
    if (r_p > 0) return r_p--, true;
    if (ahead(state, p) <= lower) return true;
    int slow = p;
    for (const auto& [other, pushes] : state) {
      if (pushes.count > state.at(p).count) return false;
      if (pushes.count < state.at(slow).count) slow = other;
    }
    const Pushes &a = state.at(p), &b = state.at(slow);
    if (b.count < 2) return false;
    const std::int64_t most =
        clamped ? std::max<std::int64_t>(0, lower + range - ahead(state, p) + 1) : range;
    double least = never;
    for (std::int64_t r = 0; r <= most; ++r) {
      const double sim_p = a.latest + double(r) * (a.latest - a.earlier);
      for (std::int64_t k = 0; k <= most; ++k) {
        const double sim_s = b.latest + double(k + 1) * (b.latest - b.earlier);
        if (std::abs(sim_s - sim_p) < least) {
          least = std::abs(sim_s - sim_p);
          r_p = r;
        }
      }
    }
    const bool granted = r_p > 0;
    if (granted && clamped) --r_p;
    return granted;
  };
  return {goes_on, ssp(lower).waited_enough};
}

/// Each pass takes one second, or four now and then, and a little more or less.
std::vector<std::vector<double>> now_and_then_slow(int ranks, int steps) {
  std::vector<std::vector<double>> passes;
  for (int rank = 0; rank < ranks; ++rank) {
    base::Stream stream{11, std::uint64_t(rank)};
    auto& own = passes.emplace_back();
    for (int step = 0; step < steps; ++step)
      own.push_back((stream.uniform() < 0.1 ? 4 : 1) * stream.uniform(0.99, 1.01));
  }
  return passes;
}

struct Heard {
  std::vector<Arrival> arrivals;
  std::int64_t largest_gap;
};

Heard heard(std::string_view method, const Given& settings,
            const std::vector<std::vector<double>>& passes) {
  const int trainers = int(passes.size());
  Problem problem = varied(trainers, 2);
  problem.durations = passes;
  const Case made{.method = method,
                  .settings = settings,
                  .problem = problem,
                  .ranks = trainers + 1,
                  .steps = std::int64_t(passes.front().size())};
  Heard found;
  virtual_time::World world(made.ranks, trace::virtual_options(problem, {}));
  world.run([&](comm::Communicator& group) {
    const trace::Clock clock = trace::clock_of(world);
    Listening server(group, clock, trainers);
    take_part(made, server, clock);
    if (group.rank() == trainers) found = {server.arrivals, server.largest_gap};
  });
  return found;
}

void expect_played(std::string_view method, const Given& settings, const Rule& rule,
                   const std::vector<std::vector<double>>& passes) {
  const auto found = heard(method, settings, passes).arrivals, wanted = played(passes, rule);
  ASSERT_EQ(found.size(), wanted.size()) << method;
  for (std::size_t i = 0; i < wanted.size(); ++i) {
    ASSERT_EQ(found[i].from, wanted[i].from) << method << ", push " << i;
    ASSERT_NEAR(found[i].at.count(), wanted[i].at.count(), 1e-9) << method << ", push " << i;
  }
}

TEST(Waiting, OfServedRanksIsByTheRulesOfThePapers) {
  for (const int ranks : {1, 2, 3, 5, 8}) {
    const auto passes = now_and_then_slow(ranks, 60);
    expect_played("asp", {}, ssp(1000), passes);
    for (const std::int64_t bound : {0, 1, 3})
      expect_played("ssp", {{"bound", bound}}, ssp(bound), passes);
    for (const bool clamped : {true, false}) {
      const Given given{{"lower", std::int64_t(1)},
                        {"range", std::int64_t(4)},
                        {"mode", std::string(clamped ? "clamped" : "literal")}};
      expect_played("dssp", given, dssp(1, 4, clamped), passes);
    }
  }
}

TEST(Waiting, OfDsspIsForecastFromTwoPushesOfEach) {  // L1
  using methods::dssp::extra_steps;
  EXPECT_EQ(extra_steps({10, 9}, {8, 4}, 12), 2);
  EXPECT_EQ(extra_steps({10, 9}, {9.5, 6}, 4), 3);
}

TEST(Waiting, OfDsspBreaksTiesAlikeInAnyUnitOfTime) {
  for (const double unit : {0.1, 0.001, 0.7, 1.004, 1 / 3.})
    EXPECT_EQ(methods::dssp::extra_steps({10 * unit, 9 * unit}, {8 * unit, 4 * unit}, 12), 2)
        << unit;
}

TEST(Waiting, HasALimitInDsspUnlessItIsTakenLiterally) {
  std::vector<std::vector<double>> passes{std::vector(100, 1.0), std::vector(100, 2.1)};
  Given given{{"lower", std::int64_t(3)}, {"range", std::int64_t(4)}};
  EXPECT_LE(heard("dssp", given, passes).largest_gap, 3 + 4 + 1);
  EXPECT_GT(heard("dssp", given, passes).largest_gap, 3 + 1);
  given["mode"] = std::string("literal");
  EXPECT_GT(heard("dssp", given, passes).largest_gap, 20);
  EXPECT_EQ(heard("ssp", {{"bound", std::int64_t(3)}}, passes).largest_gap, 3 + 1);
}

TEST(Waiting, TakesLessTimeTheFurtherRanksMayBeApart) {  // L3
  const auto passes = now_and_then_slow(4, 500);
  const auto time = [&](std::string_view method, const Given& settings) {
    return heard(method, settings, passes).arrivals.back().at.count();
  };
  const double bsp = time("bsp", {}), few = time("ssp", {{"bound", std::int64_t(3)}}),
               dynamic = time("dssp", {}), many = time("ssp", {{"bound", std::int64_t(15)}}),
               asp = time("asp", {});
  EXPECT_GT(bsp, few);
  EXPECT_GT(few, dynamic);
  EXPECT_GE(dynamic, many);
  EXPECT_GE(many, asp);
}

TEST(Waiting, ForASlowRankIsSparedToTheOthersByAsp) {  // O5: one rank four times slower
  std::vector<std::vector<double>> passes(4, std::vector(60, 1.0));
  passes[3].assign(60, 4.0);
  const auto time_of_hundred = [&](std::string_view method) {
    return heard(method, {}, passes).arrivals.at(99).at.count();
  };
  EXPECT_GE(time_of_hundred("bsp") / time_of_hundred("asp"), 1.8);
}

TEST(Waiting, ForASlowRankIsSparedToTheOthersByABackupWorker) {  // B2
  std::vector<std::vector<double>> passes(4, std::vector(60, 1.0));
  passes[3].assign(60, 10.0);
  const auto time = [&](std::int64_t backups) {
    return heard("backup_workers", {{"backups", backups}}, passes).arrivals.back().at.count();
  };
  EXPECT_NEAR(time(0), 60 * 10, 1e-6);
  // The slow one may still be in its last pass.
  EXPECT_LT(time(1), 60 + 10 + 1e-6);
}

}  // namespace waiting_test
}  // namespace parajoule::method_tests

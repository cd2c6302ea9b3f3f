// How long steps take in virtual time: what each method hides behind computing, and what it cannot.
#include <algorithm>

#include <gtest/gtest.h>

#include "bodies.h"
#include "parallel/comm/collectives/sums.h"
#include "parallel/methods/catalog.h"
#include "parallel/trace/trace.h"
#include "parallel/trace/virtual.h"

namespace parajoule::method_tests {
namespace timing_test {

constexpr int ranks = 2;
constexpr std::size_t parameters = 4000;

/// When the last rank has taken its last step. What outcomes take to be gathered is not in it.
base::Seconds end_of(std::string_view name, const Given& given, const Problem& problem,
                     std::int64_t steps) {
  const methods::Entry& method = methods::method(name);
  const base::Settings settings(method.name, method.options, given);
  const comm::Sum& sum = comm::sum("ring");
  const trace::Run run{.problem = problem,
                       .method = method,
                       .settings = settings,
                       .steps = steps,
                       .sum = sum,
                       .sum_settings = base::Settings(sum.name, sum.options, {})};
  virtual_time::World world(ranks, trace::virtual_options(problem, {}));
  base::Seconds end{0};
  world.run([&](comm::Communicator& group) {
    trace::take_part(group, run, trace::clock_of(world));
    end = std::max(end, world.now());
  });
  return end;
}

/// A pass takes `pass` milliseconds, a sum of all gradients or weights `sum`: a ring of two ranks
/// sends half of them twice. Between its layers a pass asks transfers to go on.
Problem problem_of(double pass, double sum) {
  constexpr std::size_t layers = 20;
  Problem problem = varied(ranks, parameters);
  problem.shapes.assign(layers, {std::int64_t(parameters / layers)});
  problem.durations = {{pass / 1000}};
  if (sum > 0) problem.link.bytes_per_second = 8 * parameters / (sum / 1000);
  return problem;
}

/// Milliseconds of a step in the long run.
double step_of(std::string_view method, const Given& settings, const Problem& problem) {
  constexpr std::int64_t few = 24, many = 72;  // rounds of 2, 3 and 4 steps end there
  const base::Seconds time =
      end_of(method, settings, problem, many) - end_of(method, settings, problem, few);
  return 1000 * time.count() / double(many - few);
}

constexpr double tenth = 0.1;

// A pipeline of K gradients: K = 1 is synchronous, and one sum under way hides as much as two where
// a sum is shorter than a pass (arXiv:1811.03619, section 3).
TEST(Timing, OfPipeSgdIsThatOfThePassWhereASumIsShorter) {
  const Problem problem = problem_of(40, 30);
  const auto width = [&](std::int64_t k) { return step_of("pipe_sgd", {{"width", k}}, problem); };
  EXPECT_NEAR(width(1), 70, 7);
  EXPECT_NEAR(width(2), 40, 4);
  EXPECT_NEAR(width(3), 40, 4);
}

TEST(Timing, OfPipeSgdIsThatOfTheSumWhereAPassIsShorter) {
  EXPECT_NEAR(step_of("pipe_sgd", {{"width", std::int64_t(2)}}, problem_of(20, 30)), 30, 3);
}

// Local steps go on until the sum has come (arXiv:2009.02701): four of 10 ms behind one of 40.
TEST(Timing, OfAdaptivePeriodsIsThatOfThePassHoweverLongASumTakes) {
  const Problem problem = problem_of(10, 40);
  EXPECT_NEAR(step_of("hierarchical_parallel_sgd", {{"adaptive", true}}, problem), 10, 1);
  EXPECT_NEAR(step_of("synchronous", {{"overlap", std::string("none")}}, problem), 50, 5);
}

/// A round of four steps with a sum that takes nine tenths of it, and nothing.
struct Delayed {
  double with, without;
};
Delayed delayed(std::string_view method, Given more = {}) {
  constexpr std::int64_t period = 4;
  more["period"] = period;
  return {step_of(method, more, problem_of(10, 0.9 * period * 10)),
          step_of(method, more, problem_of(10, 0))};
}

TEST(Timing, OfMethodsThatAverageBehindARoundIsThatWithoutANetwork) {
  for (const std::string_view method : {"cocod_sgd", "oldsgd", "overlap_local_sgd"}) {
    const Delayed found = delayed(method);
    EXPECT_NEAR(found.without, 10, 1) << method;
    EXPECT_LE(found.with, (1 + tenth) * found.without) << method;
  }
}

TEST(Timing, OfLocalSgdHasItsSumOnTop) {
  const Delayed found = delayed("local_sgd");
  EXPECT_NEAR(found.with - found.without, 9, 1) << "36 ms in four steps";
}

// A period waits for max(0, X - P tau t). Here t is 1 s, and the weights take 32 s in float32.
TEST(Timing, OfDilocoHasWhatItsDelaysDoNotHide) {
  const auto waits = [](std::string_view method, const Given& given) {
    // Uncompressed weights have float64 here, so they get a link that is twice as fast.
    const Problem problem = problem_of(1000, given.contains("compression") ? 64'000 : 32'000);
    return (end_of(method, given, problem, 100) - end_of(method, given, problem, 0)).count() - 100;
  };
  const Given four_bits{{"compression", std::string("four_bits")}};
  EXPECT_NEAR(waits("diloco", {}), 32, 1e-6);
  EXPECT_NEAR(waits("diloco", {{"compression", std::string("half")}}), 16, 1e-6);
  EXPECT_NEAR(waits("diloco", four_bits), 4.032, 1e-6);
  EXPECT_NEAR(waits("streaming_diloco", {}), 32 - 4, 1e-6);
  EXPECT_NEAR(waits("streaming_diloco", {{"delay", 9L}}), 0, 1e-6);
  EXPECT_NEAR(waits("streaming_diloco", four_bits), 4.032 - 4, 1e-6);
}

}  // namespace timing_test
}  // namespace parajoule::method_tests

// A rank that fails ends the run of every method: no rank is left waiting for it.
#include "parallel/testing/failing.h"

#include <stdexcept>
#include <string>

#include <gtest/gtest.h>

#include "every_method.h"
#include "parallel/comm/threads.h"

namespace parajoule::method_tests {
namespace failing_test {

/// Rank 1 throws before its n-th collective, send or receive.
template <int Call>
void with_a_failing_rank(const Case& wanted, const World::Body& body) {
  const comm::Threads threads(wanted.ranks, {.ranks_per_node = wanted.ranks_per_node});
  threads.run([&](comm::Communicator& world) {
    comm::Failing group(world, world.rank() == 1 ? Call : -1,
                        [] { throw std::runtime_error("disk full"); });
    body(group, trace::real_clock());
  });
}

TEST(EveryMethod, EndsWithTheErrorOfARankThatFails) {
  for (const Case& each : every_method(4))
    for (const auto failing : {with_a_failing_rank<1>, with_a_failing_rank<2>}) {
      try {
        run(each, {.name = "threads", .run = failing, .share = as_it_is});
        ADD_FAILURE() << each.method << " ended without an error";
      } catch (const std::runtime_error& error) {
        EXPECT_EQ(std::string(error.what()), "disk full") << each.method;
      }
    }
}

}  // namespace failing_test
}  // namespace parajoule::method_tests

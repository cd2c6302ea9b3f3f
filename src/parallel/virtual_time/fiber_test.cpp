#include "parallel/virtual_time/fiber.h"

#include <stdexcept>
#include <string>

#include <gtest/gtest.h>

#include "parallel/virtual_time/stacks.h"

namespace parajoule::virtual_time {
namespace fiber_test {

struct Player {
  const char* name;
  std::string* log;
  Fiber* fiber = nullptr;
};

/// Gives way with a number in a register, and while it handles an exception.
void play(void* argument) {
  const auto& player = *static_cast<Player*>(argument);
  try {
    try {
      throw std::runtime_error(player.name);
    } catch (const std::runtime_error&) {
      double power = 1;
      for (int turn = 0; turn < 3; ++turn, power *= 2) {
        *player.log += player.name + std::to_string(int(power));
        player.fiber->give_way();
      }
      throw;
    }
  } catch (const std::runtime_error& error) {
    *player.log += error.what();
  }
}

TEST(Fiber, KeepsItsOwnVariablesAndExceptions) {
  const Stacks stacks(2, stack_bytes());
  std::string log;
  Player a{"a", &log}, b{"b", &log};
  Fiber first(stacks.bottom(0), stacks.bytes(), play, &a);
  Fiber second(stacks.bottom(1), stacks.bytes(), play, &b);
  a.fiber = &first;
  b.fiber = &second;
  while (!second.ended()) {
    first.resume();
    second.resume();
  }
  EXPECT_EQ(log, "a1b1a2b2a4b4ab");
  EXPECT_TRUE(first.ended());
}

}  // namespace fiber_test
}  // namespace parajoule::virtual_time

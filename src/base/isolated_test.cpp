#include "base/isolated.h"

#include <csignal>

#include <gmock/gmock.h>
#include <unistd.h>

namespace parajoule::base {
namespace isolated_test {

using testing::Pair;
using testing::StartsWith;

/// The error of a child that does `act` while it reads its second file.
std::pair<Fault, std::string> failure_of(const std::function<void()>& act) {
  try {
    return {Fault::bug, isolated([&](const NowReading& reading) {
              reading("good.nc");
              reading("broken.nc");
              act();
              return "no failure";
            })};
  } catch (const Error& error) {
    return {error.fault, error.what()};
  }
}

TEST(Isolated, ReturnsMoreBytesThanAPipeHolds) {
  std::string bytes(1 << 20, '\0');
  bytes.back() = 'x';
  EXPECT_TRUE(bytes == isolated([&](const NowReading& reading) {
                reading("a.nc");
                return bytes;
              }));
  EXPECT_EQ(isolated([](const NowReading&) { return ""; }), "");
}

TEST(Isolated, ThrowsTheErrorsOfTheChild) {
  EXPECT_THAT(failure_of([] { throw Error(Fault::usage, "why"); }), Pair(Fault::usage, "why"));
  EXPECT_THAT(failure_of([] { throw std::bad_alloc(); }),
              Pair(Fault::environment, "out of memory"));
}

TEST(Isolated, NamesTheFileAtWhichTheChildDied) {
  const std::string crashed =
      "broken.nc: is damaged: the library for its format crashed while reading it ";
  EXPECT_THAT(failure_of([] { std::raise(SIGTERM); }),
              Pair(Fault::input, crashed + "(Terminated)"));
  EXPECT_THAT(failure_of([] { _exit(0); }), Pair(Fault::input, crashed + "(an early end)"));
  EXPECT_THAT(failure_of([] { std::raise(SIGKILL); }),
              Pair(Fault::environment, StartsWith("broken.nc: the process was killed")));
}

}  // namespace isolated_test
}  // namespace parajoule::base

#include "parallel/trace/turns.h"

#include <limits>

#include <gmock/gmock.h>

#include "base/error.h"

namespace parajoule::trace {
namespace turns_test {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(Turns, BeginAnewAndLeaveOutRanksThatAreThrough) {
  EXPECT_THAT(turns({{1}, {0}, {1}}, {3, 3, 0}), ElementsAre(1, 0, 1, 1, 0, 0));
  EXPECT_THAT(turns({{0}}, {0, 0}), ElementsAre());
}

std::string refusal(const std::vector<std::vector<int>>& events,
                    const std::vector<std::int64_t>& steps, std::int64_t lead) {
  Problem problem;
  problem.events = events;
  try {
    check_turns(problem, steps, lead);
    return "";
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input);
    return error.what();
  }
}

TEST(Turns, AreOfSingleRanksThatTrain) {
  constexpr std::int64_t any = std::numeric_limits<std::int64_t>::max();
  EXPECT_EQ(refusal({{0}, {1}}, {2, 2, 0}, any), "");
  EXPECT_THAT(refusal({{0}, {0, 1}}, {2, 2, 0}, any), HasSubstr("events[1]"));
  EXPECT_THAT(refusal({{0}, {1}, {2}}, {2, 2, 0}, any), HasSubstr("events[2]"));  // it serves
  EXPECT_THAT(refusal({{1}}, {2, 2, 0}, any), HasSubstr("rank 0 never takes a step; add [0]"));
}

TEST(Turns, KeepToTheLeadThatAMethodAllows) {
  EXPECT_EQ(refusal({{0}, {0}, {1}}, {4, 4}, 3), "");
  EXPECT_THAT(refusal({{0}, {0}, {1}}, {4, 4}, 2), HasSubstr("rank 0 would be 3 steps ahead"));
  EXPECT_THAT(refusal({{1}, {0}}, {4, 4}, 0), HasSubstr("allows only 0"));
}

}  // namespace turns_test
}  // namespace parajoule::trace

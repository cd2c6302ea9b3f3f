#include "parallel/schedule/spikepipe.h"

#include <map>

#include <gmock/gmock.h>

namespace parajoule::schedule {
namespace spikepipe_test {

using namespace spikepipe;

constexpr std::array<Cost, 3> toy{{{4, 0, 4}, {2, 2, 2}, {1, 1, 1}}};

// P4
TEST(SpikePipe, SingleTasksBeatWholeLayers) {
  EXPECT_EQ(period_of(whole_layers(toy, 3), toy), 8);
  EXPECT_EQ(period_of(single_tasks(toy, 3), toy), 6);
  EXPECT_EQ(period_of(single_tasks(toy, 1), toy), 17);
  EXPECT_EQ(whole_layers(toy, 3).extra_copies(), 0);
}

TEST(SpikePipe, TheLastLayerWaitsForItsOwnUpdate) {
  const std::array<Cost, 2> costs{{{1, 1, 1}, {5, 1, 4}}};
  EXPECT_EQ(period_of(single_tasks(costs, 8), costs), 5 + 4);
}

TEST(SpikePipe, TasksWaitForTheirInputsAndForWeightsOfThePapersAge) {
  const Timeline timeline = run(single_tasks(toy, 8), toy, 12);
  std::map<std::string, double> ends;
  for (const auto& row : timeline.ranks)
    for (const auto& entry : row) ends[entry.action.text()] = entry.end;
  EXPECT_EQ(ends.size(), 8 * 12);
  for (const auto& row : timeline.ranks)
    for (const auto& entry : row) {
      const auto [layer, pass, batch] = entry.action;
      const Row needed =
          pass == Pass::forward
              ? Row{{layer - 1, pass, batch}, {layer, Pass::weights, batch - 1 - 2 * (2 - layer)}}
              : Row{{layer, Pass::forward, batch}, {layer + 1, Pass::input, batch}};
      for (const Action& source : needed) EXPECT_GE(entry.begin, ends[source.text()]);
    }
}

}  // namespace spikepipe_test
}  // namespace parajoule::schedule
